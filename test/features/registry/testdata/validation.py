"""Verdicts on the records of Confluent's serializers: validation.py URL BOOTSTRAP_SERVERS CA_FILE PASSWORD.

Each format has a topic of its name that validates payloads. Each schema has a reference, and is used as soon as it is registered.
"""
import json
import sys

from confluent_kafka import KafkaError, Producer
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

url, servers, ca, password = sys.argv[1:]
registry = SchemaRegistryClient({"url": url, "ssl.ca.location": ca, "basic.auth.user.info": "admin:" + password})
producer = Producer({"bootstrap.servers": servers, "client.id": "python", "linger.ms": 0, "security.protocol": "SASL_SSL",
                     "ssl.ca.location": ca, "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "admin", "sasl.password": password})


def expect(want, topic, payload, headers):
    errors = []
    producer.produce(topic, payload, headers=headers, on_delivery=lambda error, _: errors.append(error and error.code()))
    producer.flush()
    assert errors == [want], f"{topic}: {payload!r} with {headers} got {errors}, want {want}"


def avro(n, conf):
    money = {"type": "record", "name": "Money", "fields": [{"name": "cents", "type": "long"}]}
    registry.register_schema("avro-money", Schema(json.dumps(money), "AVRO"))
    fields = [{"name": f"note{n}", "type": "string", "default": ""}, {"name": "price", "type": "Money"}]
    order = Schema(json.dumps({"type": "record", "name": "Order", "fields": fields}), "AVRO", [SchemaReference("Money", "avro-money", 1)])
    return AvroSerializer(registry, order, conf=conf), {"price": {"cents": 500}}


def json_schema(n, conf):
    registry.register_schema("json-money", Schema(json.dumps({"title": "Money", "type": "object", "required": ["cents"]}), "JSON"))
    text = {"title": "Order", "description": str(n), "type": "object", "properties": {"price": {"$ref": "money.json"}}}
    order = Schema(json.dumps(text), "JSON", [SchemaReference("money.json", "json-money", 1)])
    return JSONSerializer(order, registry, conf=conf), {"price": {"cents": 500}}


def protobuf(n, conf):
    pool = descriptor_pool.DescriptorPool()
    for text in (
        'name: "money.proto" message_type { name: "Money" field { name: "cents" number: 1 type: TYPE_INT64 label: LABEL_OPTIONAL } }',
        """name: "order.proto" dependency: "money.proto" message_type { name: "Other" }
        message_type { name: "Order" field { name: "price" number: 1 type: TYPE_MESSAGE type_name: ".Money" label: LABEL_OPTIONAL }
          field { name: "note%d" number: %d type: TYPE_STRING label: LABEL_OPTIONAL } }""" % (n, n + 2),
    ):
        pool.AddSerializedFile(text_format.Parse('syntax: "proto3" ' + text, descriptor_pb2.FileDescriptorProto()).SerializeToString())
    order = message_factory.GetMessageClass(pool.FindMessageTypeByName("Order"))
    return ProtobufSerializer(order, registry, conf), order(price={"cents": 500})


for topic, make in (("avro", avro), ("json", json_schema), ("protobuf", protobuf)):
    for n in range(6):
        serializer, value = make(n, {"schema.id.serializer": header_schema_id_serializer} if n % 2 else {})
        headers = []
        payload = serializer(value, SerializationContext(topic, MessageField.VALUE, headers))
        expect(None, topic, payload, headers)
        expect(KafkaError.INVALID_RECORD, topic, payload[:-1], headers)
        expect(KafkaError.INVALID_RECORD, "stranger", payload, headers)
    expect(None, topic, None, [])
    print(topic, "ok")
