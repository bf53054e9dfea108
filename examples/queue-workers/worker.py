"""Takes one job at a time from a queue. It cannot renew a lock, so the lock must outlast the longest job."""

import signal
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, KafkaException, Message, ShareConsumer

CONFIG: dict[str, str | int] = {
    "bootstrap.servers": "localhost:9092",
    "group.id": "workers",
    "share.acknowledgement.mode": "explicit",
    "max.poll.records": 1,
    "max.poll.interval.ms": 3_600_000,  # a worker leaves its group during a longer job
    "fetch.wait.max.ms": 100,  # the client asks one broker at a time
}


def work(job: str) -> None:
    """Stands for your job. Here a job is a number of seconds to wait."""
    time.sleep(float(job))
    print("done", job, flush=True)


def run(message: Message) -> AcknowledgeType:
    try:
        if message.error():
            raise KafkaException(message.error())
        work((message.value() or b"").decode())
    except Exception as error:  # noqa: BLE001 (a job may fail in any way)
        print("failed:", error, file=sys.stderr)
        return AcknowledgeType.RELEASE  # REJECT would skip the remaining attempts
    return AcknowledgeType.ACCEPT


stopping = threading.Event()
for number in (signal.SIGINT, signal.SIGTERM):
    signal.signal(number, lambda *_: stopping.set())

worker = ShareConsumer(CONFIG)
worker.subscribe(["jobs"])
try:
    while not stopping.is_set():
        for message in worker.poll(1):
            worker.acknowledge(message, run(message))
        for failure in filter(None, worker.commit_sync().values()):
            print("a job may run again:", failure, file=sys.stderr)
finally:
    worker.close()  # hands the partitions to the other workers at once
