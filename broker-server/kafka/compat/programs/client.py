"""kafka-python as a client for round_trip in scenarios.sh."""
import itertools
import os
import sys

from kafka import KafkaConsumer, KafkaProducer

servers, name = os.environ["BOOTSTRAP"], os.environ["NAME"]

if sys.argv[1] == "produce":
    producer = KafkaProducer(bootstrap_servers=servers)
    records = (line.strip().split(b":") for line in sys.stdin.buffer)
    for ack in [producer.send(name, key=key, value=value) for key, value in records]:
        ack.get()
    producer.close()
else:
    consumer = KafkaConsumer(
        name, bootstrap_servers=servers, group_id=name, auto_offset_reset="earliest"
    )
    for record in itertools.islice(consumer, int(sys.argv[2])):
        print(f"{record.key.decode()}:{record.value.decode()}")
    consumer.close()
