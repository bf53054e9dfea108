"""Runs the whole example in a temporary directory, until Ctrl-C. Usage: demo.py [PORT]

It starts a secure broker on PORT (29092), a PostgreSQL and the three stages, and sends 1,000 orders through them.
"""

import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import duckdb
import psycopg

HERE = Path(__file__).resolve().parent
ORDERS = 1000
FILL = """INSERT INTO outbox (key, value)
          SELECT n, jsonb_build_object('id', n, 'customer', 'customer ' || n %% 50, 'amount', round(n / 7.0, 2)::text)
          FROM generate_series(1, %s) n"""
SETUP = [
    "topics create orders --partitions 3",
    "topics create outbox-sent --partitions 1 -c cleanup.policy=compact",
    (
        "users create outbox --produce orders --produce outbox-sent --consume outbox-sent"
        " --group outbox --transactional-id outbox --out outbox"
    ),
    "users create to-postgres --consume orders --group to-postgres --out to-postgres",
    "users create to-parquet --consume orders --group to-parquet --out to-parquet",
]

running: list[subprocess.Popen[bytes]] = []


def start(cleanup: ExitStack, *command: str | Path, log: str | None = None, cwd: str = ".") -> None:
    """Starts a program that ends before those started earlier. Its own session keeps Ctrl-C from it."""
    output = cleanup.enter_context(open(log, "wb")) if log else None  # noqa: SIM115
    process = subprocess.Popen(command, cwd=cwd, stdout=output, stderr=output, start_new_session=True)
    cleanup.callback(process.wait)
    cleanup.callback(process.send_signal, signal.SIGINT if log else signal.SIGTERM)  # SIGINT disconnects psql too
    running.append(process)


def wait_until(is_done: Callable[[], object]) -> None:
    while not is_done():
        for process in running:
            if process.poll() is not None:
                logs = "".join(log.read_text()[-2000:] for log in Path().glob("*.log"))
                sys.exit(f"{logs}{process.args!r} exited with status {process.returncode}")
        time.sleep(0.2)


def in_parquet() -> int:
    return len(duckdb.read_parquet("parquet/*.parquet")) if any(Path().glob("parquet/*.parquet")) else 0


def main(cleanup: ExitStack, port: str) -> None:
    work = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="pipeline-"))
    socket = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="postgres-"))
    os.chdir(work)
    # Settings for another database must not reach these programs.
    for name in [name for name in os.environ if name.startswith("PG")]:
        del os.environ[name]
    os.environ |= {"PGHOST": socket, "PGUSER": "postgres"}

    start(cleanup, sys.executable, HERE / "database.py", socket, log="postgres.log")
    init = ["barnabas", "init", "--nodes", f"127.0.0.1:{port}", "--out", "cluster"]
    subprocess.run(init, check=True, stdout=subprocess.DEVNULL)
    start(cleanup, "barnabas", "start", "server.properties", log="barnabas.log", cwd="cluster/node-1")
    wait_until(lambda: "is ready" in Path("barnabas.log").read_text())
    wait_until(lambda: "ready to accept connections" in Path("postgres.log").read_text())

    admin = ["--bootstrap-server", f"127.0.0.1:{port}", "--command-config", f"{work}/cluster/admin.properties"]
    for line in SETUP:
        print("barnabas", line, flush=True)
        subprocess.run(["barnabas", *line.split(), *admin], check=True, stdout=subprocess.DEVNULL)
    db = cleanup.enter_context(psycopg.connect(autocommit=True))
    db.execute((HERE / "schema.sql").read_bytes())
    db.execute(FILL, [ORDERS])

    start(cleanup, sys.executable, HERE / "outbox.py", "outbox")
    start(cleanup, sys.executable, HERE / "to_postgres.py", "to-postgres")
    start(cleanup, sys.executable, HERE / "to_parquet.py", "to-parquet", "parquet", "100000", "2")
    wait_until(lambda: db.execute("SELECT count(*) FROM orders_copy").fetchone() == (ORDERS,) == (in_parquet(),))

    print(f"\nAll {ORDERS} orders are in the table orders_copy, and in {work}/parquet. To look, or to insert more:")
    print(f"  psql -h {socket} -U postgres")
    print("  barnabas consume orders -o csv --columns id,customer,amount", *admin)
    print("Ctrl-C ends the example, and deletes its data.", flush=True)
    wait_until(lambda: False)


if __name__ == "__main__":
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(0))
    with ExitStack() as stack:
        main(stack, sys.argv[1] if len(sys.argv) > 1 else "29092")
