"""Sends an Avro record with the settings of "barnabas users create --out DIR", and reads it back."""

import sys

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

SCHEMA = '{"type": "record", "name": "Order", "fields": [{"name": "amount", "type": "int"}]}'


def settings(name):
    with open(f"{sys.argv[1]}/{name}.properties") as lines:
        return dict(line.rstrip("\n").split("=", 1) for line in lines if "=" in line)


registry = SchemaRegistryClient(settings("registry"))
context = SerializationContext("orders", MessageField.VALUE)
producer = Producer(settings("librdkafka-producer"))
producer.produce("orders", AvroSerializer(registry, SCHEMA)({"amount": 1}, context))
producer.flush()

consumer = Consumer({**settings("librdkafka-consumer"), "group.id": "app"})
consumer.subscribe(["orders"])
while (message := consumer.poll(1)) is None:
    pass
if message.error():
    raise KafkaException(message.error())
print("python read", AvroDeserializer(registry)(message.value(), context)["amount"])
consumer.close()
