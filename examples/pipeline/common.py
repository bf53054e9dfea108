"""What the stages share: their settings, and reading a topic from offsets that the target has stored."""

import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Message, TopicPartition

TOPIC = "orders"


def settings(directory: Path, role: str) -> dict[str, Any]:
    """Reads a file that "barnabas users create --out DIRECTORY" has written. The role is producer or consumer."""
    lines = (directory / f"librdkafka-{role}.properties").read_text(encoding="utf-8").splitlines()
    return dict(line.split("=", 1) for line in lines if line and not line.startswith("#"))


def batches(login: Path, stored: Callable[[], dict[int, int]], size: int, seconds: float) -> Iterator[list[Message]]:
    """Yields up to size records, or those of some seconds. stored returns the next offset of each partition."""
    config = settings(login, "consumer")
    consumer = Consumer(
        config
        | {
            "group.instance.id": "only",  # a restart takes over at once, and waits for no session timeout
            "isolation.level": "read_committed",
            "enable.auto.commit": False,
            "auto.offset.reset": "error",  # never skip what retention has deleted
        }
    )
    batch: list[Message] = []

    def resume(consumer: Consumer, partitions: list[TopicPartition]) -> None:
        batch.clear()  # these are read again
        offsets = stored()
        consumer.assign(
            [TopicPartition(TOPIC, p.partition, offsets.get(p.partition, OFFSET_BEGINNING)) for p in partitions]
        )

    consumer.subscribe([TOPIC], on_assign=resume)
    while True:
        deadline = time.monotonic() + seconds
        while len(batch) < size and time.monotonic() < deadline:
            if (message := consumer.poll(0.1)) is not None:
                if message.error():
                    raise KafkaException(message.error())
                batch.append(message)
        if batch:
            yield batch
            batch.clear()
            consumer.commit(asynchronous=True)  # only so that "barnabas groups list -l" shows the lag
