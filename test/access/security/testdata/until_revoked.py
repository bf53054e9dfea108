"""Writes a record, and prints what it reads until its login fails. It then tries to write another.

usage: until_revoked.py FILE TOPIC
"""
import sys

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

file, topic = sys.argv[1:]
settings = dict(line.rstrip("\n").split("=", 1) for line in open(file))
producer = Producer(settings)
producer.produce(topic, "librdkafka")
assert producer.flush(60) == 0

errors = []
consumer = Consumer({**settings, "group.id": "unused", "enable.auto.commit": False, "error_cb": lambda e: errors.append(e.code())})
consumer.assign([TopicPartition(topic, 0, 0)])
while KafkaError._AUTHENTICATION not in errors:
    message = consumer.poll(0.5)
    if message is not None and message.error() is None:
        print("read", message.value().decode(), flush=True)
print("cannot read", flush=True)

sys.stdin.read()  # the test says when every broker has applied the revocation
producer.produce(topic, "stolen")
if producer.flush(2) == 1:
    print("cannot write", flush=True)
