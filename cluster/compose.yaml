# three-regions: 9 nodes, for `docker compose up -d`. `testbed compose` makes this file, and
# cluster/packaging/image the image. Ask a node: docker compose exec NAME shoal status
# The nodes get their certificates with a join secret:
#   mkdir -m 700 secrets; openssl rand -hex 32 > secrets/join; chmod 644 secrets/join
services:
  mid-eu-1:
    image: shoal
    restart: unless-stopped
    stop_grace_period: 40s
    command:
      - node
      - --name=mid-eu-1
      - --region=eu
      - --tiers=regional,shield
      - --join-secret-file=/run/secrets/join
      - --data-dir=/data
      - --http=0.0.0.0:8080
      - --memory-mib=64
      - --bootstrap
      - --seed=mid-us-1:7400
      - --seed=mid-ap-1:7400
    healthcheck: {test: [CMD, shoal, status], start_period: 60s}
    secrets: [join]
    volumes: ["mid-eu-1:/data"]
  edge-eu-1:
    image: shoal
    restart: unless-stopped
    stop_grace_period: 40s
    command:
      - node
      - --name=edge-eu-1
      - --region=eu
      - --tiers=edge
      - --join-secret-file=/run/secrets/join
      - --data-dir=/data
      - --http=0.0.0.0:8080
      - --memory-mib=64
      - --seed=mid-eu-1:7400
      - --seed=mid-us-1:7400
      - --seed=mid-ap-1:7400
    healthcheck: {test: [CMD, shoal, status], start_period: 60s}
    secrets: [join]
    volumes: ["edge-eu-1:/data"]
    ports: ["8081:8080"]
  edge-eu-2:
    image: shoal
    restart: unless-stopped
    stop_grace_period: 40s
    command:
      - node
      - --name=edge-eu-2
      - --region=eu
      - --tiers=edge
      - --join-secret-file=/run/secrets/join
      - --data-dir=/data
      - --http=0.0.0.0:8080
      - --memory-mib=64
      - --seed=mid-eu-1:7400
      - --seed=mid-us-1:7400
      - --seed=mid-ap-1:7400
    healthcheck: {test: [CMD, shoal, status], start_period: 60s}
    secrets: [join]
    volumes: ["edge-eu-2:/data"]
    ports: ["8082:8080"]
  mid-us-1:
    image: shoal
    restart: unless-stopped
    stop_grace_period: 40s
    command:
      - node
      - --name=mid-us-1
      - --region=us
      - --tiers=regional,shield
      - --join-secret-file=/run/secrets/join
      - --data-dir=/data
      - --http=0.0.0.0:8080
      - --memory-mib=64
      - --seed=mid-eu-1:7400
      - --seed=mid-ap-1:7400
    healthcheck: {test: [CMD, shoal, status], start_period: 60s}
    secrets: [join]
    volumes: ["mid-us-1:/data"]
  edge-us-1:
    image: shoal
    restart: unless-stopped
    stop_grace_period: 40s
    command:
      - node
      - --name=edge-us-1
      - --region=us
      - --tiers=edge
      - --join-secret-file=/run/secrets/join
      - --data-dir=/data
      - --http=0.0.0.0:8080
      - --memory-mib=64
      - --seed=mid-eu-1:7400
      - --seed=mid-us-1:7400
      - --seed=mid-ap-1:7400
    healthcheck: {test: [CMD, shoal, status], start_period: 60s}
    secrets: [join]
    volumes: ["edge-us-1:/data"]
    ports: ["8083:8080"]
  edge-us-2:
    image: shoal
    restart: unless-stopped
    stop_grace_period: 40s
    command:
      - node
      - --name=edge-us-2
      - --region=us
      - --tiers=edge
      - --join-secret-file=/run/secrets/join
      - --data-dir=/data
      - --http=0.0.0.0:8080
      - --memory-mib=64
      - --seed=mid-eu-1:7400
      - --seed=mid-us-1:7400
      - --seed=mid-ap-1:7400
    healthcheck: {test: [CMD, shoal, status], start_period: 60s}
    secrets: [join]
    volumes: ["edge-us-2:/data"]
    ports: ["8084:8080"]
  mid-ap-1:
    image: shoal
    restart: unless-stopped
    stop_grace_period: 40s
    command:
      - node
      - --name=mid-ap-1
      - --region=ap
      - --tiers=regional
      - --join-secret-file=/run/secrets/join
      - --data-dir=/data
      - --http=0.0.0.0:8080
      - --memory-mib=64
      - --seed=mid-eu-1:7400
      - --seed=mid-us-1:7400
    healthcheck: {test: [CMD, shoal, status], start_period: 60s}
    secrets: [join]
    volumes: ["mid-ap-1:/data"]
  edge-ap-1:
    image: shoal
    restart: unless-stopped
    stop_grace_period: 40s
    command:
      - node
      - --name=edge-ap-1
      - --region=ap
      - --tiers=edge
      - --join-secret-file=/run/secrets/join
      - --data-dir=/data
      - --http=0.0.0.0:8080
      - --memory-mib=64
      - --seed=mid-eu-1:7400
      - --seed=mid-us-1:7400
      - --seed=mid-ap-1:7400
    healthcheck: {test: [CMD, shoal, status], start_period: 60s}
    secrets: [join]
    volumes: ["edge-ap-1:/data"]
    ports: ["8085:8080"]
  edge-ap-2:
    image: shoal
    restart: unless-stopped
    stop_grace_period: 40s
    command:
      - node
      - --name=edge-ap-2
      - --region=ap
      - --tiers=edge
      - --join-secret-file=/run/secrets/join
      - --data-dir=/data
      - --http=0.0.0.0:8080
      - --memory-mib=64
      - --seed=mid-eu-1:7400
      - --seed=mid-us-1:7400
      - --seed=mid-ap-1:7400
    healthcheck: {test: [CMD, shoal, status], start_period: 60s}
    secrets: [join]
    volumes: ["edge-ap-2:/data"]
    ports: ["8086:8080"]
secrets:
  join: {file: ./secrets/join}
volumes:
  mid-eu-1:
  edge-eu-1:
  edge-eu-2:
  mid-us-1:
  edge-us-1:
  edge-us-2:
  mid-ap-1:
  edge-ap-1:
  edge-ap-2:
