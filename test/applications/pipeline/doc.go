// Package pipeline tests examples/pipeline with a real PostgreSQL and DuckDB.
package pipeline
