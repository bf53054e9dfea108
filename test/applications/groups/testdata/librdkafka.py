"""A consumer with any properties: librdkafka.py MODE TOPICS PROPERTY=VALUE...

assign, transact: reads partition 0 to its end, commits, and prints the number of records.
committed: prints the committed offsets of partitions 0 to 2 and 123, with -1 for none.
subscribe: stays in the group until SIGTERM.
"""
import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition


def count_records(consumer: Consumer, topic: str) -> int:
    consumer.assign([TopicPartition(topic, 0)])
    count = 0
    while True:
        message = consumer.poll(1)
        if message is None:
            continue
        error = message.error()
        if error is None:
            count += 1
        elif error.code() == KafkaError._PARTITION_EOF:
            return count
        else:
            raise KafkaException(error)


def commit_in_transaction(consumer: Consumer, properties: dict[str, str]) -> None:
    producer = Producer({"bootstrap.servers": properties["bootstrap.servers"], "transactional.id": properties["group.id"]})
    producer.init_transactions()
    producer.begin_transaction()
    producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
    producer.commit_transaction()


def stay_in_group(consumer: Consumer, topics: list[str]) -> None:
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    consumer.subscribe(topics)
    while not stopped.is_set():
        consumer.poll(0.2)


def main(mode: str, topics: str, *settings: str) -> None:
    properties = dict(setting.split("=", 1) for setting in settings)
    consumer = Consumer({
        "auto.offset.reset": "earliest",
        "enable.partition.eof": True,
        "enable.auto.commit": mode != "transact",
        **properties,
    })
    if mode == "subscribe":
        stay_in_group(consumer, topics.split(","))
    elif mode == "committed":
        partitions = [TopicPartition(topics, index) for index in (0, 1, 2, 123)]
        print(*(max(-1, p.offset) for p in consumer.committed(partitions, timeout=60)))
    else:
        print(count_records(consumer, topics))
    if mode == "transact":
        commit_in_transaction(consumer, properties)
    consumer.close()


main(*sys.argv[1:])
