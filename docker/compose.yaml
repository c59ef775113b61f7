# Three brokers. In this directory, run: docker compose up
#
#                      from the host             from other containers
#   Millrace clients   127.0.0.1:19801           broker-1:19800
#   Kafka clients      127.0.0.1:20001           broker-1:20000
#   Console, metrics   http://127.0.0.1:19901    http://broker-1:19901
#
# The host's ports for brokers 2 and 3 end in 2 and 3. To use the command line:
#
#   docker compose exec broker-1 millrace cluster status
name: millrace

x-environment: &environment
  # There are no logins, so the ports are published only on loopback.
  MILLRACE_CFG_AUTH_ALLOW_ANONYMOUS_REMOTE: "true"
  MILLRACE_CFG_CLUSTER_ID: millrace
  MILLRACE_CFG_CLUSTER_BROKERS: 1@broker-1:19800,2@broker-2:19800,3@broker-3:19800
  MILLRACE_JAVA_OPTIONS: -Xmx512m

x-broker: &broker
  build:
    context: ..
    dockerfile: docker/Dockerfile
  restart: unless-stopped
  # Allows time for leadership transfers.
  stop_grace_period: 30s
  logging:
    driver: json-file # Podman does not have Docker's driver "local".
    options:
      max-size: 20m
      max-file: "5"
  healthcheck:
    test: check-health 127.0.0.1 19901
    interval: 5s
    timeout: 5s
    start_period: 60s

services:
  broker-1:
    <<: *broker
    environment:
      <<: *environment
      BROKER_ID: 1
      BROKER_HOST: broker-1
      MILLRACE_CFG_FORWARDED_ADVERTISED: 127.0.0.1:19801
      MILLRACE_CFG_KAFKA_FORWARDED_ADVERTISED: 127.0.0.1:20001
    ports:
      - 127.0.0.1:19801:19801
      - 127.0.0.1:19901:19901
      - 127.0.0.1:20001:20001
    volumes:
      - data-1:/var/lib/millrace/data
  broker-2:
    <<: *broker
    environment:
      <<: *environment
      BROKER_ID: 2
      BROKER_HOST: broker-2
      MILLRACE_CFG_FORWARDED_ADVERTISED: 127.0.0.1:19802
      MILLRACE_CFG_KAFKA_FORWARDED_ADVERTISED: 127.0.0.1:20002
    ports:
      - 127.0.0.1:19802:19801
      - 127.0.0.1:19902:19901
      - 127.0.0.1:20002:20001
    volumes:
      - data-2:/var/lib/millrace/data
  broker-3:
    <<: *broker
    environment:
      <<: *environment
      BROKER_ID: 3
      BROKER_HOST: broker-3
      MILLRACE_CFG_FORWARDED_ADVERTISED: 127.0.0.1:19803
      MILLRACE_CFG_KAFKA_FORWARDED_ADVERTISED: 127.0.0.1:20003
    ports:
      - 127.0.0.1:19803:19801
      - 127.0.0.1:19903:19901
      - 127.0.0.1:20003:20001
    volumes:
      - data-3:/var/lib/millrace/data

volumes:
  data-1:
  data-2:
  data-3:
