"""Prints the rows of a directory's Parquet files, as psql --no-align would. Usage: read_parquet.py DIRECTORY"""

import sys

import duckdb

for row in duckdb.read_parquet(f"{sys.argv[1]}/*.parquet").order("id").fetchall():
    print(*row, sep="|")
