# Five servers on one machine: docker compose up --build --wait
# To use them from this machine or from others, see docs/deploy/README.md.

name: quorate

x-server: &server
  image: quorate
  pull_policy: never
  restart: unless-stopped
  # The first container that starts makes the secret, in a volume that all share.
  entrypoint: [sh, -c, 'quorate secret new --if-missing "$$QUORATE_SECRET_FILE" && exec quorate "$$@"', sh]
  environment:
    QUORATE_EXPECT: 5
    QUORATE_PEERS: server1,server2,server3,server4,server5
    QUORATE_SECRET_FILE: /secret/secret.key
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:9464/ready').then(r=>process.exit(r.ok?0:1))"]
    start_period: 1m
    start_interval: 1s

services:
  server1:
    <<: *server
    build: .
    command: start --id server1 --advertise server1
    ports: ['127.0.0.1:5555:5555']
    volumes: ['server1:/data', 'secret:/secret']
  server2:
    <<: *server
    command: start --id server2 --advertise server2
    ports: ['127.0.0.1:5556:5555']
    volumes: ['server2:/data', 'secret:/secret']
  server3:
    <<: *server
    command: start --id server3 --advertise server3
    ports: ['127.0.0.1:5557:5555']
    volumes: ['server3:/data', 'secret:/secret']
  server4:
    <<: *server
    command: start --id server4 --advertise server4
    ports: ['127.0.0.1:5558:5555']
    volumes: ['server4:/data', 'secret:/secret']
  server5:
    <<: *server
    command: start --id server5 --advertise server5
    ports: ['127.0.0.1:5559:5555']
    volumes: ['server5:/data', 'secret:/secret']

volumes:
  secret:
  server1:
  server2:
  server3:
  server4:
  server5:
