"""Produces and consumes an Avro record with the files that "barnabas users create --out" wrote.

usage: with_settings.py DIRECTORY TOPIC SCHEMA
"""
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

directory, topic, schema = sys.argv[1:]


def settings(name):
    return dict(line.rstrip("\n").split("=", 1) for line in open(f"{directory}/{name}"))


context = SerializationContext(topic, MessageField.VALUE)
serialize = AvroSerializer(SchemaRegistryClient(settings("registry.properties")), schema)
producer = Producer(settings("librdkafka-producer.properties"))
producer.produce(topic, serialize({"client": "python"}, context))
assert producer.flush(60) == 0

# A client of its own, which has not cached the schema.
deserialize = AvroDeserializer(SchemaRegistryClient(settings("registry.properties")))
consumer = Consumer(settings("librdkafka-consumer.properties"))
consumer.assign([TopicPartition(topic, 0, 0)])
message = consumer.poll(60)
assert message is not None and message.error() is None, message and message.error()
print(deserialize(message.value(), context)["client"])
consumer.commit(message, asynchronous=False)
consumer.close()
