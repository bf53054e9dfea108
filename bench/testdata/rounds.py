"""Takes the orders that fsync_clients_test.go describes."""
import sys

from confluent_kafka import Producer

producers = {}


def fail_on_error(error, _):
    if error is not None:
        sys.exit(f"delivery failed: {error}")


def send(brokers, acks, topic, partitions, first, turns, records):
    if brokers not in producers:
        producers[brokers] = Producer({
            "bootstrap.servers": brokers, "acks": acks, "linger.ms": 0 if records == 1 else 5,
            "queue.buffering.max.messages": 0, "delivery.report.only.error": records > 1, "on_delivery": fail_on_error,
        })
        producers[brokers].list_topics(topic)  # otherwise the first record can wait for a scan, once a second
    producer = producers[brokers]

    value = bytes(100)
    for turn in range(first, first + turns):
        partition = turn % partitions
        for _ in range(records):
            producer.produce(topic, value, None, partition)
        while records == 1 and not producer.poll(1):
            pass
    while len(producer):
        producer.poll(0.001)


for order in sys.stdin:
    words = order.split()
    if words == ["close"]:
        producers.clear()
    else:
        send(*words[:3], *map(int, words[3:]))
    print("done", flush=True)
