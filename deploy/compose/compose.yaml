# One server with access control. docs/single-server.md has the steps.
name: aeterna

services:
  aeterna:
    # Built by `cargo xtask image`.
    image: aeterna:0.7.0
    pull_policy: never
    restart: unless-stopped
    environment:
      AETERNA_LISTEN: 0.0.0.0:8080
      AETERNA_ADMIN_TOKEN_FILE: /run/secrets/administrator-token
      # Plain HTTP. To serve a network, put a proxy with TLS in front of the port and set AETERNA_HTTP_PUBLIC_URL.
      AETERNA_HTTP_BEHIND_PROXY: "true"
    ports:
      - 127.0.0.1:8080:8080
    secrets:
      - administrator-token
    volumes:
      - data:/data
    healthcheck:
      test: [CMD, aeterna, healthcheck]
      interval: 30s
      start_period: 1m
    # Time for a graceful shutdown, in which a running fetch is finished or undone.
    stop_grace_period: 90s
    # An index consists of many mapped files.
    ulimits:
      nofile: 65536

secrets:
  administrator-token:
    file: ./administrator-token

volumes:
  data:
