# Shoal in front of another container. `cluster/packaging/image` builds the image. Then, here:
#
#   mkdir -m 700 secrets && openssl rand -hex 32 > secrets/admin.token && chmod 644 secrets/*
#   docker compose up -d        # also after each change of sites/sites.toml
#
# The directory keeps the token private, since the container's user must be able to read the file.
# The console is at https://127.0.0.1:7480/.
x-shoal: &shoal
  image: ${SHOAL_IMAGE:-shoal}
  environment:
    SHOAL_ADMIN_TOKEN_FILE: /run/secrets/admin-token
  secrets: [admin-token]

services:
  # Your application, here on port 80.
  app:
    image: ${APP_IMAGE:-nginx}
    restart: unless-stopped

  shoal:
    <<: *shoal
    command: serve --origin app --http 80 --https 443 --admin-listen 0.0.0.0:7480 --disk-gib 10
    ports: ["80:80", "443:443", "443:443/udp", "127.0.0.1:7480:7480"]
    volumes: ["data:/data"]
    restart: unless-stopped
    stop_grace_period: 40s
    healthcheck:
      test: [CMD, shoal, get, site, site]
      interval: 5s
      start_period: 60s

  # Applies the sites, and exits. `docker compose logs sites` shows the result.
  sites:
    <<: *shoal
    command: apply /sites/sites.toml
    network_mode: service:shoal
    volumes: ["./sites:/sites:ro"]
    depends_on:
      shoal: { condition: service_healthy }

volumes:
  data:

secrets:
  admin-token:
    file: secrets/admin.token
