"""Reads each topic's first record with Confluent's deserializer, prints it as JSON, and writes it
again with their serializer: exchange.py URL BOOTSTRAP_SERVERS PROTOC_OUTPUT TOPIC...

A topic's name begins with its format. One that ends in -eu has its subject in the context .eu.
"""
import json
import sys
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

LATEST = {"auto.register.schemas": False, "use.latest.version": True}


def order_class(descriptors: str) -> Any:
    pool = descriptor_pool.DescriptorPool()
    with open(descriptors, "rb") as compiled:
        for file in descriptor_pb2.FileDescriptorSet.FromString(compiled.read()).file:
            pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def serdes(topic: str, url: str, order: Any) -> tuple[Any, Any]:
    def client() -> SchemaRegistryClient:
        return SchemaRegistryClient({"url": url + "/contexts/.eu" if topic.endswith("-eu") else url})

    if topic.startswith("avro"):
        return AvroDeserializer(client()), AvroSerializer(client(), None, conf=LATEST)
    if topic.startswith("json"):
        return JSONDeserializer(None, schema_registry_client=client()), JSONSerializer(None, client(), conf=LATEST)
    return ProtobufDeserializer(order, {}, client()), ProtobufSerializer(order, client(), LATEST)


def as_json(value: Any) -> Any:
    return value.decode("latin-1") if isinstance(value, bytes) else json_format.MessageToDict(value)


def main(url: str, servers: str, descriptors: str, *topics: str) -> None:
    order = order_class(descriptors)
    producer = Producer({"bootstrap.servers": servers})
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "python", "fetch.wait.max.ms": 10})

    for topic in topics:
        deserializer, serializer = serdes(topic, url, order)
        context = SerializationContext(topic, MessageField.VALUE)
        consumer.assign([TopicPartition(topic, 0, 0)])
        value = deserializer(consumer.poll(120).value(), context)
        print(json.dumps(value, separators=(",", ":"), default=as_json))
        producer.produce(topic, serializer(value, context))

    producer.flush()
    consumer.close()


main(*sys.argv[1:])
