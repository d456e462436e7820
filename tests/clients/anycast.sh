#!/bin/bash
# anycast.sh SHOAL CONFIG: two edges with the same address, each in a network of its own, a router
# that speaks BGP with BIRD, and a viewer. CONFIG is BIRD's for an edge. Prints after how many
# milliseconds the router has lost the way to the first edge, for each way to lose that. Works in
# the present directory, and removes its networks at the end.
set -eu
shoal=$1 config=$2 tag=an$$
router=$tag-r viewer=$tag-v
edges="$tag-1 $tag-2"

clean() {
  for net in $router $viewer $edges; do
    ip netns pids "$net" 2> /dev/null | xargs -r kill -9 2> /dev/null || true
    ip netns del "$net" 2> /dev/null || true
  done
}
trap clean EXIT
trap 'exit 1' INT TERM

for net in $router $viewer $edges; do
  ip netns add "$net"
  ip -n "$net" link set lo up
done
connect() { # NET NUMBER
  ip link add "v$2" netns "$router" type veth peer name eth0 netns "$1"
  ip -n "$router" addr add "10.1.$2.1/24" dev "v$2"
  ip -n "$router" link set "v$2" up
  ip -n "$1" addr add "10.1.$2.2/24" dev eth0
  ip -n "$1" link set eth0 up
  ip -n "$1" route add default via "10.1.$2.1"
}
connect "$tag-1" 1
connect "$tag-2" 2
connect "$viewer" 9
ip netns exec "$router" sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'

cat > router.conf << 'END'
router id 10.1.9.1;
protocol device { }
protocol kernel { ipv4 { export all; }; merge paths on; }
protocol bfd { interface "*" { interval 100 ms; multiplier 3; }; }
template bgp edge {
  local as 64501; bfd on; connect delay time 1; error wait time 1, 10;
  ipv4 { import all; export none; };
}
protocol bgp edge1 from edge { neighbor 10.1.1.2 as 64500; }
protocol bgp edge2 from edge { neighbor 10.1.2.2 as 64500; }
END
ip netns exec "$router" bird -c router.conf -s router.ctl -P router.pid
"$shoal" ca init tls > /dev/null 2>&1
for number in 1 2; do
  edge=$tag-$number
  sed "s/^router id .*/router id 10.1.$number.2;/; s/neighbor 192.0.2.1 /neighbor 10.1.$number.1 /
    /ipv6 { import/d" "$config" > "bird-$number.conf"
  ip netns exec "$edge" bird -c "bird-$number.conf" -s "bird-$number.ctl" -P "bird-$number.pid"
  "$shoal" ca issue "edge-$number" --region eu --dir tls > /dev/null 2>&1
  cat > "edge-$number.toml" << END
name = "edge-$number"
data_dir = "edge-$number"
tls_dir = "tls"
bootstrap = true
[anycast]
announce = ["198.51.100.1/24"]
END
done
start() { # NUMBER: the node and its announcer
  ip netns exec "$tag-$1" "$shoal" node --config "edge-$1.toml" >> "node-$1.log" 2>&1 &
  node=$!
  ip netns exec "$tag-$1" "$shoal" announce --config "edge-$1.toml" >> "announce-$1.log" 2>&1 &
  announcer=$!
}
start 2
start 1

ways() { ip -n "$router" route show 198.51.100.0/24; }
has_first() { ways | grep -q "via 10.1.1.2"; }
ask() {
  ip netns exec "$viewer" curl -s -m 3 -H 'Host: health.shoal.invalid' http://198.51.100.1:8080/
}
until_true() { # SECONDS COMMAND...
  end=$(($(date +%s%3N) + $1 * 1000))
  shift
  until "$@"; do
    if [ "$(date +%s%3N)" -gt "$end" ]; then
      echo "never: $*" >&2
      ways >&2
      tail announce-1.log >&2
      exit 1
    fi
    sleep 0.01
  done
}
both() { ways | grep -q "via 10.1.1.2" && ways | grep -q "via 10.1.2.2"; }
lost() { ! has_first; }
measure() { # WORD COMMAND...: how long it takes until the first edge is lost
  until_true 60 both
  sleep 1
  word=$1 began=$(date +%s%3N)
  shift
  "$@"
  until_true 30 lost
  echo "$word $(($(date +%s%3N) - began))"
  ask > /dev/null || { echo "no edge answers after $word" >&2; exit 1; }
}
until_true 60 both
ask

measure killed kill -9 "$node"
kill -9 "$announcer"
start 1
measure frozen kill -STOP "$node"
kill -CONT "$node"
measure all-frozen kill -STOP "$node" "$announcer"
kill -CONT "$node" "$announcer"
# The link still seems to work, but packets to the edge get lost.
neighbour="ip -n $router neigh replace 10.1.1.2 dev v1"
measure silent $neighbour lladdr 02:00:00:00:00:01 nud permanent
ip -n "$router" neigh del 10.1.1.2 dev v1

# A drained edge is the last resort: the route leads to the other one, and no request is lost.
until_true 60 both
admin="ip netns exec $tag-1 $shoal"
(for _ in $(seq 200); do ask > /dev/null || echo failed; done) > drained.txt &
asking=$!
$admin drain edge-1 --no-wait > /dev/null
until_true 30 lost
wait $asking
echo "drained $(grep -c failed drained.txt || true)"
ip netns exec "$router" birdc -s router.ctl show route all for 198.51.100.1 |
  grep -q "(65535,0)" && echo "community 1"
if grep "panicked at " node-*.log announce-*.log >&2; then exit 1; fi
