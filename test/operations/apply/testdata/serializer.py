"""Sends two orders with Confluent's serializer: serializer.py URL BOOTSTRAP_SERVERS CA_FILE TOPIC USER SECRET.

With an empty USER, SECRET is an OAuth token. The topic validates by a schema that is registered already.
"""
import json
import sys
import time

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient, SchemaRegistryError
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

url, servers, ca, topic, user, secret = sys.argv[1:]
if user:
    to_registry = {"basic.auth.user.info": user + ":" + secret}
    to_brokers = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": secret}
else:
    to_registry = {"bearer.auth.credentials.source": "STATIC_TOKEN", "bearer.auth.token": secret,
                   "bearer.auth.logical.cluster": "any", "bearer.auth.identity.pool.id": "any"}
    to_brokers = {"sasl.mechanism": "OAUTHBEARER", "oauth_cb": lambda _: (secret, time.time() + 3000)}

registry = SchemaRegistryClient({"url": url, "ssl.ca.location": ca, **to_registry})
producer = Producer({"bootstrap.servers": servers, "security.protocol": "SASL_SSL", "ssl.ca.location": ca,
                     "enable.idempotence": True, **to_brokers})


def serialize(item, *more_fields):
    schema = {"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}, *more_fields]}
    return AvroSerializer(registry, json.dumps(schema))({"item": item}, SerializationContext(topic, MessageField.VALUE))


errors = []
for item in ("apple", "pear"):
    producer.produce(topic, serialize(item), on_delivery=lambda error, _: errors.append(error))
producer.flush()
assert errors == [None, None], f"errors of the records = {errors}, want none"

try:
    serialize("plum", {"name": "note", "type": "string", "default": ""})
    sys.exit("the producer has registered a new version, want 403")
except SchemaRegistryError as e:
    assert e.http_status_code == 403 and "AlterConfigs" in str(e), f"error of a new version = {e}, want 403 with the right"
