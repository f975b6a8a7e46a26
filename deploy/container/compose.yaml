# Three nodes on one machine, from the image that Dockerfile makes (docs/install.md).
name: kahuna

x-node: &node
  image: kahuna:0.4.0
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 90s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 65536
  environment:
    KAHUNA_FOUNDERS: n1=n1:2073,n2=n2:2073,n3=n3:2073
    # Keeps web pages from reaching the published ports under a host name of their own.
    KAHUNA_HOST_WHITELIST: n1,n2,n3

services:
  n1:
    <<: *node
    command: [server, --name, n1]
    ports: ["127.0.0.1:8081:8081"]
    volumes: ["n1:/var/lib/kahuna"]
  n2:
    <<: *node
    command: [server, --name, n2]
    ports: ["127.0.0.1:8082:8081"]
    volumes: ["n2:/var/lib/kahuna"]
  n3:
    <<: *node
    command: [server, --name, n3]
    ports: ["127.0.0.1:8083:8081"]
    volumes: ["n3:/var/lib/kahuna"]

volumes:
  n1:
  n2:
  n3:
