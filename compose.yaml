# A three-node cluster without TLS or authentication, for development. See docs/containers.md.
name: barnabas

x-container: &container
  image: barnabas:0.4.0
  pull_policy: never # build the image first
  restart: unless-stopped
  stop_grace_period: 40s
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:7680/readyz').then((response) => process.exit(response.ok ? 0 : 1))"]
    interval: 5s
    start_period: 60s

x-environment: &environment
  # To create an id of your own, run: barnabas storage random-uuid
  BARNABAS_CLUSTER_ID: YmFybmFiYXMtY29tcG9zZQ
  BARNABAS_CONTROLLER_QUORUM_VOTERS: 1@node-1:7800,2@node-2:7800,3@node-3:7800
  # Otherwise, health checks take each container for a machine.
  BARNABAS_BARNABAS_MACHINE: docker-host
  BARNABAS_CONTROLLER_LISTENERS: CONTROLLER://0.0.0.0:7800
  # Containers use the listener CLIENT, and programs on the host use HOST.
  BARNABAS_LISTENERS: CLIENT://0.0.0.0:7700,HOST://0.0.0.0:7701
  BARNABAS_GATEWAY_LISTENERS: CLIENT://0.0.0.0:7600
  BARNABAS_KAFKA_LISTENER: 0.0.0.0:9092
  BARNABAS_DEFAULT_REPLICATION_FACTOR: "3"
  BARNABAS_MIN_INSYNC_REPLICAS: "2"
  BARNABAS_HTTP_HOST: 0.0.0.0
  BARNABAS_CONSOLE_ENABLE: "true"
  BARNABAS_CONSOLE_ALLOWED_HOSTS: node-1,node-2,node-3,gateway
  BARNABAS_HTTP_API_ENABLE: "true"
  BARNABAS_SCHEMA_REGISTRY_ENABLE: "true"
  BARNABAS_SQL_ENABLE: "true"

services:
  node-1:
    <<: *container
    hostname: node-1
    environment:
      <<: *environment
      BARNABAS_NODE_ID: "1"
      BARNABAS_ADVERTISED_LISTENERS: CLIENT://node-1:7700,HOST://127.0.0.1:7701
      BARNABAS_KAFKA_ADVERTISED_LISTENER: node-1:9092
    ports: ["127.0.0.1:7701:7701"]
    volumes: [node-1:/var/lib/barnabas]

  node-2:
    <<: *container
    hostname: node-2
    environment:
      <<: *environment
      BARNABAS_NODE_ID: "2"
      BARNABAS_ADVERTISED_LISTENERS: CLIENT://node-2:7700,HOST://127.0.0.1:7702
      BARNABAS_KAFKA_ADVERTISED_LISTENER: node-2:9092
    ports: ["127.0.0.1:7702:7701"]
    volumes: [node-2:/var/lib/barnabas]

  node-3:
    <<: *container
    hostname: node-3
    environment:
      <<: *environment
      BARNABAS_NODE_ID: "3"
      BARNABAS_ADVERTISED_LISTENERS: CLIENT://node-3:7700,HOST://127.0.0.1:7703
      BARNABAS_KAFKA_ADVERTISED_LISTENER: node-3:9092
    ports: ["127.0.0.1:7703:7701"]
    volumes: [node-3:/var/lib/barnabas]

  # The entry point for programs on the host, which cannot resolve the nodes' names. It stores nothing.
  gateway:
    <<: *container
    hostname: gateway
    command: [start, --role, gateway, --data-dir, /var/lib/barnabas]
    environment:
      <<: *environment
      BARNABAS_GATEWAY_LISTENERS: HOST://0.0.0.0:7600
      BARNABAS_KAFKA_ADVERTISED_LISTENER: 127.0.0.1:9092
    ports: ["127.0.0.1:7600:7600", "127.0.0.1:7680:7680", "127.0.0.1:9092:9092"]

volumes:
  node-1:
  node-2:
  node-3:
