"""A consumer that takes longer for each record than max.poll.interval.ms allows."""

import sys
import time

from confluent_kafka import Consumer

bootstrap, ca, user, password = sys.argv[1:]
consumer = Consumer(
    {
        "bootstrap.servers": bootstrap,
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": ca,
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": user,
        "sasl.password": password,
        "client.id": "indexer",
        "group.id": "search",
        "session.timeout.ms": 6000,
        "max.poll.interval.ms": 6000,
    }
)
consumer.subscribe(["clicks"])
while True:
    message = consumer.poll(1)
    if message is not None and message.error() is None:
        time.sleep(7)
