"""Copies a topic to Parquet files, each record once. Usage: to_parquet.py SETTINGS_DIRECTORY OUT [ROWS SECONDS]

A file is named TOPIC-PARTITION-FIRST-LAST.parquet by its offsets, and gets that name only when it is complete.
So the names are the stored offsets, and a restart goes on after the highest. Keep each partition's newest file.
"""

import fcntl
import os
import sys
from pathlib import Path

import duckdb
from confluent_kafka import Message

from common import TOPIC, batches

COLUMNS = '[{"id": "BIGINT", "customer": "VARCHAR", "amount": "DECIMAL(12, 2)"}]'
COPY = f"COPY (SELECT unnest(from_json_strict($rows, '{COLUMNS}'), recursive := true)) TO $file (FORMAT parquet)"


def stored(out: Path) -> dict[int, int]:
    offsets: dict[int, int] = {}
    for file in out.glob(f"{TOPIC}-*.parquet"):
        partition, _, last = map(int, file.stem.removeprefix(f"{TOPIC}-").split("-"))
        offsets[partition] = max(offsets.get(partition, 0), last + 1)
    return offsets


def write(out: Path, partition: int, messages: list[Message]) -> None:
    draft = out / "draft.tmp"
    values = b",".join(message.value() or b"" for message in messages).decode()
    duckdb.execute(COPY, {"rows": f"[{values}]", "file": str(draft)})
    with draft.open("rb") as file:
        os.fsync(file.fileno())  # or a power loss could leave the name without the rows
    draft.rename(out / f"{TOPIC}-{partition}-{messages[0].offset():012}-{messages[-1].offset():012}.parquet")


def main(login: Path, out: Path, size: int = 100_000, seconds: int = 60) -> None:
    out.mkdir(parents=True, exist_ok=True)
    directory = os.open(out, os.O_RDONLY)
    fcntl.flock(directory, fcntl.LOCK_EX)  # a second copy waits here

    for batch in batches(login, lambda: stored(out), size, seconds):
        for partition in {message.partition() or 0 for message in batch}:
            write(out, partition, [message for message in batch if message.partition() == partition])
        os.fsync(directory)  # no later file may survive a power loss without these
        print(f"parquet: wrote {len(batch)} rows", flush=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), *map(int, sys.argv[3:]))
