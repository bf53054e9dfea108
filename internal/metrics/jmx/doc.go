// Package jmx turns MBeans into Prometheus series the way Prometheus' JMX
// exporter does, so that an operator's rule file yields the same names and labels
// as it did under Kafka. There is no JMX server: on each scrape the caller lists
// its MBeans on a [Page].
//
// Matching an attribute against the rules costs far more than printing it. A Page
// therefore remembers each attribute's series, and matches it again only if a
// rule looks at its value and that value has changed. New attributes that a rule
// cannot tell apart share one match (shape.go).
//
// A [Config] is immutable. A Page belongs to one goroutine at a time.
//
// Invariants:
//  1. A Page retains nothing of an MBean that the latest scrape did not list.
//  2. No key value and no rule can make the output invalid or repeat a series.
package jmx
