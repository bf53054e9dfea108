"""Copies a topic to the table orders_copy, each record once. Usage: to_postgres.py SETTINGS_DIRECTORY

The rows and their offsets commit in one transaction, and a restart goes on at those offsets.
"""

import sys
from pathlib import Path

import psycopg

from common import TOPIC, batches

INSERT = "INSERT INTO orders_copy SELECT * FROM jsonb_populate_record(NULL::orders_copy, %s::jsonb)"
ADVANCE = """INSERT INTO kafka_offsets VALUES (%s, %s, %s + 1::bigint)
             ON CONFLICT (topic, partition) DO UPDATE SET next_offset = excluded.next_offset"""


def main(login: Path) -> None:
    db = psycopg.connect(autocommit=True)  # PGHOST and libpq's other variables say where
    # A second copy waits here, and a restart waits until the last commit of a crashed run has ended.
    db.execute("SELECT pg_advisory_lock(hashtext('orders_copy'))")

    def stored() -> dict[int, int]:
        return dict(db.execute("SELECT partition, next_offset FROM kafka_offsets WHERE topic = %s", [TOPIC]).fetchall())

    for batch in batches(login, stored, size=500, seconds=1):
        last = {message.partition(): message.offset() for message in batch}
        with db.transaction(), db.cursor() as cursor:
            cursor.executemany(INSERT, [[(message.value() or b"").decode()] for message in batch])
            cursor.executemany(ADVANCE, [(TOPIC, partition, offset) for partition, offset in last.items()])
        print(f"postgres: stored {len(batch)} rows", flush=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
