"""Takes 20 ms for each record of a topic, in a group of the same name. Hangs when standard input ends."""

import select
import signal
import sys

from confluent_kafka import Consumer


def main(bootstrap: str, name: str) -> None:
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": name,
            "auto.offset.reset": "earliest",
            "auto.commit.interval.ms": 200,
        }
    )
    consumer.subscribe([name])
    consumer.poll()
    print("working", flush=True)
    while not select.select([sys.stdin], [], [], 0.02)[0]:
        consumer.poll()
    signal.pause()


main(sys.argv[1], sys.argv[2])
