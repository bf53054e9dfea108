"""Deletes all records of a topic's first partition with librdkafka, and prints the result."""

import sys

from confluent_kafka import OFFSET_END, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient

bootstrap, topic = sys.argv[1:]
admin = AdminClient({"bootstrap.servers": bootstrap})
for result in admin.delete_records([TopicPartition(topic, 0, OFFSET_END)]).values():
    try:
        print("low watermark", result.result().low_watermark)
    except KafkaException as e:
        print(e.args[0].name())
