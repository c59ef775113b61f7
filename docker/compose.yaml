# Three brokers, from this directory:
#
#   docker compose build
#   for i in 1 2 3; do docker compose run --rm format-$i; done     # once: creates the data directories
#   docker compose up -d
#   docker compose run --rm command topic list
#
# The first format creates the cluster secret in a volume that all brokers mount.
#
# Formatting is a manual step, because a broker that lost its volume must not return as an empty
# voter. The brokers advertise their service names, so clients must run in the Compose network.
x-broker: &broker
  image: millrace
  restart: unless-stopped
  # Allows time for leadership transfers.
  stop_grace_period: 30s

x-format: &format
  image: millrace
  profiles: [format]
  command: [broker, format, --config, /etc/millrace/broker.properties, --cluster-id, compose]

services:
  broker-1:
    <<: *broker
    build:
      context: ..
      dockerfile: docker/Dockerfile
    volumes:
      - data-1:/var/lib/millrace
      - secret:/var/lib/millrace-secret
      - ./broker-1.properties:/etc/millrace/broker.properties:ro
  broker-2:
    <<: *broker
    volumes:
      - data-2:/var/lib/millrace
      - secret:/var/lib/millrace-secret
      - ./broker-2.properties:/etc/millrace/broker.properties:ro
  broker-3:
    <<: *broker
    volumes:
      - data-3:/var/lib/millrace
      - secret:/var/lib/millrace-secret
      - ./broker-3.properties:/etc/millrace/broker.properties:ro

  format-1:
    <<: *format
    volumes:
      - data-1:/var/lib/millrace
      - secret:/var/lib/millrace-secret
      - ./broker-1.properties:/etc/millrace/broker.properties:ro
  format-2:
    <<: *format
    volumes:
      - data-2:/var/lib/millrace
      - secret:/var/lib/millrace-secret
      - ./broker-2.properties:/etc/millrace/broker.properties:ro
  format-3:
    <<: *format
    volumes:
      - data-3:/var/lib/millrace
      - secret:/var/lib/millrace-secret
      - ./broker-3.properties:/etc/millrace/broker.properties:ro

  command:
    image: millrace
    profiles: [command]
    environment:
      MILLRACE_BOOTSTRAP: broker-1:19801,broker-2:19801,broker-3:19801

volumes:
  data-1:
  data-2:
  data-3:
  secret:
