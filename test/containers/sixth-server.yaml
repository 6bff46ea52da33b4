# A server that compose.ts adds to those of compose.yaml. It is not in the others' list of peers.

services:
  server6:
    extends: { file: compose.yaml, service: server2 }
    command: start --id server6 --advertise server6
    ports: !override ["127.0.0.1:5560:5555"]
    volumes: ["server6:/data"]

volumes:
  server6:
