"""Sends numbers to librdkafka-idempotent and librdkafka-plain until standard input has a line, and prints how many.

The argument is the bootstrap address.
"""
import select
import sys

from confluent_kafka import KafkaError, Message, Producer


def delivered(error: KafkaError | None, message: Message) -> None:
    if error:
        print(f"failed to send {message.value()} to {message.topic()}: {error}", flush=True)


producers = {
    "librdkafka-idempotent": Producer({"bootstrap.servers": sys.argv[1], "enable.idempotence": True}),
    "librdkafka-plain": Producer({"bootstrap.servers": sys.argv[1]}),
}

count = 0
while not select.select([sys.stdin], [], [], 0.004)[0]:
    for topic, producer in producers.items():
        producer.produce(topic, key=str(count), value=str(count), on_delivery=delivered)
        producer.poll(0)
    count += 1

for producer in producers.values():
    producer.flush()
print(f"sent {count} numbers", flush=True)
