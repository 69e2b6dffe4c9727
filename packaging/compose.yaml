# Three nodes on one machine, on its loopback ports 7000 to 7002. This file has not been run.
# From the root of the repository:  ./dev package && docker compose -f packaging/compose.yaml up --build
name: cairn

x-node: &node
  build:
    context: ..
    dockerfile: packaging/Containerfile
  restart: on-failure
  stop_grace_period: 30s
  environment:
    CAIRN_LISTEN: 0.0.0.0:7000
    CAIRN_JOIN: node1:7000,node2:7000,node3:7000
    CAIRN_INSECURE: "yes"
    CAIRN_SHARDS: "1"

services:
  node1:
    <<: *node
    command: serve --advertise node1:7000 --client-networks host=127.0.0.1:7000@7100
    ports: ["127.0.0.1:7000:7100"]
    volumes: ["node1:/var/lib/cairn"]
  node2:
    <<: *node
    command: serve --advertise node2:7000 --client-networks host=127.0.0.1:7001@7100
    ports: ["127.0.0.1:7001:7100"]
    volumes: ["node2:/var/lib/cairn"]
  node3:
    <<: *node
    command: serve --advertise node3:7000 --client-networks host=127.0.0.1:7002@7100
    ports: ["127.0.0.1:7002:7100"]
    volumes: ["node3:/var/lib/cairn"]
  init:
    <<: *node
    command: init --if-needed --wait 10m --address node1:7000,node2:7000,node3:7000
    depends_on: [node1, node2, node3]
    restart: on-failure

volumes:
  node1:
  node2:
  node3:
