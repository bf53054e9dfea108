"""The application of package app. Arguments: settings, topic, transaction topic, group, transactional id."""
import os
import sys
import threading

from confluent_kafka import Consumer, KafkaError, Message, Producer

PARTITIONS = 3
directory, topic, transaction_topic, group, transactional_id = sys.argv[1:]


def report(line: str) -> None:
    os.write(sys.stdout.fileno(), f"{line}\n".encode())  # one write, so that the threads' lines do not mix


def settings(role: str) -> dict[str, str]:
    with open(f"{directory}/librdkafka-{role}.properties") as file:
        return dict(line.rstrip("\n").split("=", 1) for line in file)


def consume() -> None:
    consumer = Consumer({**settings("consumer"), "group.id": group, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while True:
        message = consumer.poll()
        if message.error():
            report(f"failed {message.error()}")
        else:
            report(f"received {message.value().decode()}")


def transact(number: str) -> None:
    transactor.begin_transaction()
    for partition in range(PARTITIONS):
        transactor.produce(transaction_topic, key=number, value=number, partition=partition)
    transactor.commit_transaction()
    report(f"committed {number}")


def delivered(error: KafkaError | None, _: Message) -> None:
    if error:
        report(f"failed {error}")


threading.excepthook = lambda failure: report(f"failed {failure.exc_value}")
threading.Thread(target=consume, daemon=True).start()
producer = Producer(settings("producer"))
transactor = Producer({**settings("producer"), "transactional.id": transactional_id})
transactor.init_transactions()
for order in sys.stdin:
    verb, number = order.split()
    if verb == "transact":
        threading.Thread(target=transact, args=[number], daemon=True).start()
    else:
        producer.produce(topic, key=number, value=number, on_delivery=delivered)
        producer.poll(0)
