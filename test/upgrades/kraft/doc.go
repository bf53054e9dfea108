// Package kraft imports real KRaft clusters under running clients. CI runs one case. make test-release
// runs them all, adds Kafka's Java clients, and first undoes an import in each.
package kraft
