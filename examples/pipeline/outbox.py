"""Moves the rows of the table outbox to a topic, each once. Usage: outbox.py SETTINGS_DIRECTORY

No transaction spans PostgreSQL and Kafka. So each batch gets a name in the table, and the Kafka transaction
that sends its rows also writes that name to the topic outbox-sent. After a crash, that tells whether they were sent.
Remembering the highest id would lose rows, because a row can commit after one with a higher id.
"""

import sys
import time
import uuid
from pathlib import Path

import psycopg
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

from common import TOPIC, settings

SENT = "outbox-sent"
CLAIM = """UPDATE outbox SET batch = %s WHERE id IN (SELECT id FROM outbox ORDER BY id LIMIT 500)
           RETURNING id, key, value::text"""


def last_sent(login: Path) -> str | None:
    config = {"enable.partition.eof": True, "enable.auto.commit": False, "isolation.level": "read_committed"}
    consumer = Consumer(settings(login, "consumer") | config)
    consumer.assign([TopicPartition(SENT, 0, OFFSET_BEGINNING)])
    batch = None
    while (message := consumer.poll()) is None or not (error := message.error()):
        if message is not None:
            batch = (message.value() or b"").decode()
    consumer.close()
    if error.code() != KafkaError._PARTITION_EOF:
        raise KafkaException(error)
    return batch


def main(login: Path) -> None:
    db = psycopg.connect(autocommit=True)  # PGHOST and libpq's other variables say where
    db.execute("SELECT pg_advisory_lock(hashtext('outbox'))")  # a second copy waits here
    producer = Producer(settings(login, "producer") | {"transactional.id": "outbox"})
    producer.init_transactions()  # ends the transaction of a run that crashed, so it must precede last_sent
    db.execute("DELETE FROM outbox WHERE batch = %s", [last_sent(login)])

    while True:
        batch = str(uuid.uuid7())
        rows = db.execute(CLAIM, [batch]).fetchall()
        if not rows:
            time.sleep(0.2)
            continue

        producer.begin_transaction()
        for _, key, value in sorted(rows):
            producer.produce(TOPIC, key=key, value=value)
        producer.produce(SENT, key="outbox", value=batch, partition=0)
        producer.commit_transaction()  # fails if any record has
        db.execute("DELETE FROM outbox WHERE id = ANY(%s)", [[row[0] for row in rows]])
        print(f"outbox: sent {len(rows)} rows", flush=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
