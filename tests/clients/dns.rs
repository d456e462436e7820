//! DNS clients ask a node, and a resolver finds it from the parent zone.

use super::*;
use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, eventually, name};
use local::Spec;

/// Resolvers only ask at port 53.
const SERVER: &str = "127.83.0.53";
const CONFIG: &str = r#"
[dns]
listen = "127.83.0.53:53"
zone = "cdn.test"
nameservers = ["ns1.cdn.test"]
"#;
const PARENT: &str = "\
@ SOA ns.test. admin.test. 1 3600 600 604800 60
@ NS ns.test.
ns A 127.0.0.1
cdn NS ns1.cdn
ns1.cdn A 127.83.0.53
www CNAME demo.cdn
";
const SITE: &str = r#"
[[distribution]]
name = "deep"
aliases = ["cdn.test", "img.eu.cdn.test", "*.users.cdn.test"]
origin = "http://127.0.0.1:1"
"#;
const PYTHON: &str = "\
import dns.edns, dns.message, dns.query
subnet = dns.edns.ECSOption('203.0.113.0', 24)
query = dns.message.make_query('demo.cdn.test', 'A', use_edns=0, options=[subnet])
for ask in (dns.query.udp, dns.query.tcp):
    response = ask(query, '127.83.0.53', timeout=5)
    print(response.answer[0][0], response.options[0].scopelen)
";

/// A resolver that knows the zone `test`, in which `cdn` is delegated.
fn resolver(port: u16, directory: &Path) -> String {
    let directory = directory.display();
    format!(
        "server:
  interface: 127.0.0.1
  port: {port}
  username: \"\"
  chroot: \"\"
  directory: \"{directory}\"
  pidfile: \"\"
  do-daemonize: no
  use-syslog: no
  do-not-query-localhost: no
  use-caps-for-id: yes
  module-config: \"iterator\"
  local-zone: \"test.\" nodefault
remote-control:
  control-enable: no
auth-zone:
  name: \"test.\"
  zonefile: \"{directory}/test.zone\"
  for-downstream: no
  for-upstream: yes
"
    )
}

async fn said(program: &str, arguments: &str, directory: &Path) -> Result<String> {
    let arguments: Vec<&str> = arguments.split(' ').collect();
    let output = run(program, &arguments, directory).await?;
    Ok(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn names_are_resolved_by_the_clients_and_resolvers_that_people_have() {
    if !rustix::process::geteuid().is_root() {
        return crate::skip::missing("root, to listen on port 53");
    }
    let python = super::origins::s3::python().replace("origin-tools", "dns-tools");
    with_all(&["dig", "kdig", "dnsperf", "unbound", &python], async || {
        let alone = [Spec::new("all-eu-1", "eu", "edge,regional,shield")];
        let stage = Stage::set_with(&alone, 1, CONFIG).await?;
        stage.publish().await?;
        let directory = stage.directory();
        let site = directory.join("deep.toml");
        fs::write(&site, SITE)?;
        let admin = stage.mesh.node(&name("all-eu-1")).admin;
        shoal_at(admin, &["apply", "-f", &site.display().to_string()]).await?.well()?;
        eventually("the name is there", async || {
            let found = said("dig", &format!("@{SERVER} +short deep.cdn.test"), directory).await?;
            ensure!(found == "127.0.0.1\n", "{found}");
            Ok(())
        })
        .await?;
        for (program, arguments, expected) in [
            ("dig", "+short +tcp demo.cdn.test", "127.0.0.1\n"),
            ("dig", "+subnet=203.0.113.7/24 demo.cdn.test", "CLIENT-SUBNET: 203.0.113.0/24/0"),
            ("dig", "+short cdn.test NS", "ns1.cdn.test.\n"),
            ("dig", "+short ns1.cdn.test", "127.83.0.53\n"),
            ("dig", "demo.cdn.test AAAA", "status: NOERROR"),
            ("dig", "other.cdn.test", "status: NXDOMAIN"),
            ("dig", "eu.cdn.test", "status: NOERROR"),
            ("dig", "users.cdn.test", "status: NOERROR"),
            ("dig", "css.eu.cdn.test", "status: NXDOMAIN"),
            ("dig", "+short cdn.test", "127.0.0.1\n"),
            ("dig", "example.org", "status: REFUSED"),
            ("kdig", "+edns=1 demo.cdn.test", "BADVERS"),
            ("kdig", "demo.cdn.test ANY", "RFC8482"),
        ] {
            let text = said(program, &format!("@{SERVER} {arguments}"), directory).await?;
            ensure!(text.contains(expected), "{program} {arguments}: {text}");
        }
        let text = run(&python, &["-c", PYTHON], directory).await?;
        ensure!(text.stdout == b"127.0.0.1 0\n127.0.0.1 0\n", "{text:?}");
        fs::write(directory.join("queries"), "demo.cdn.test A\nother.cdn.test A\n")?;
        let text = said("dnsperf", &format!("-s {SERVER} -d queries -l 1"), directory).await?;
        let is_whole = text.contains("NOERROR") && text.contains("Queries lost:         0");
        ensure!(is_whole, "{text}");

        let port = local::free_port()?;
        fs::write(directory.join("test.zone"), PARENT)?;
        fs::write(directory.join("unbound.conf"), resolver(port, directory))?;
        let mut resolver = Command::new("unbound");
        resolver.args(["-c", "unbound.conf"]).current_dir(directory).kill_on_drop(true);
        let _resolver = resolver.stdin(Stdio::null()).spawn()?;
        eventually("a resolver finds it", async || {
            let ask = format!("@127.0.0.1 -p {port} +short www.test");
            let found = said("dig", &ask, directory).await?;
            ensure!(found == "demo.cdn.test.\n127.0.0.1\n", "{found}");
            Ok(())
        })
        .await?;
        stage.end().await
    });
}
