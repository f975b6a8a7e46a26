# Three nodes on one machine, from the image that Dockerfile makes (docs/guides/install.md).
name: kahuna

x-node: &node
  image: kahuna:0.5.0
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 90s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    KAHUNA_FOUNDERS: n1=n1:2073,n2=n2:2073,n3=n3:2073
    KAHUNA_REDIS: "[::]:6379"
    # The nodes have no users. So the ports below are published only on this machine's loopback.
    KAHUNA_INSECURE: "1"
    # Keeps web pages from reaching the published ports under a host name of their own.
    KAHUNA_HOST_WHITELIST: n1,n2,n3,${COMPOSE_PROJECT_NAME:-kahuna}-n1-1,${COMPOSE_PROJECT_NAME:-kahuna}-n2-1,${COMPOSE_PROJECT_NAME:-kahuna}-n3-1

# The native and Redis ports on the host are those of `kahuna local`. Sentinel names the host's ports.
services:
  n1:
    <<: *node
    command: [server, --name, n1, --redis-advertise, "127.0.0.1:2074"]
    ports: ["127.0.0.1:2073:2073", "127.0.0.1:2074:6379", "127.0.0.1:8081:8081"]
    volumes: ["n1:/var/lib/kahuna"]
  n2:
    <<: *node
    command: [server, --name, n2, --redis-advertise, "127.0.0.1:2084"]
    ports: ["127.0.0.1:2083:2073", "127.0.0.1:2084:6379", "127.0.0.1:8082:8081"]
    volumes: ["n2:/var/lib/kahuna"]
  n3:
    <<: *node
    command: [server, --name, n3, --redis-advertise, "127.0.0.1:2094"]
    ports: ["127.0.0.1:2093:2073", "127.0.0.1:2094:6379", "127.0.0.1:8083:8081"]
    volumes: ["n3:/var/lib/kahuna"]

volumes:
  n1:
  n2:
  n3:
