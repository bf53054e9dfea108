package cli

import "time"

// ExitDegraded is the exit status of a command that has found something for an operator to do.
const ExitDegraded = 2

// WhyTimeout keeps the responses close in time, so that they describe one state of the
// cluster.
const WhyTimeout = 5 * time.Second

// MostListed bounds each list of partitions in text output.
const MostListed = 10

// PrintSome prints the beginning of a list under a heading, unless it is empty.
func PrintSome[T any](c *Call, heading string, list []T, most int, line func(T) string) {
	if len(list) > 0 {
		c.Printf("%s (%d):\n", heading, len(list))
	}
	for _, item := range list[:min(len(list), most)] {
		c.Printf("  %s\n", line(item))
	}
	if len(list) > most {
		c.Printf("  and %d more; --output json lists all\n", len(list)-most)
	}
}

// PrintWarnings prints each as a sentence of a report.
func PrintWarnings(c *Call, warnings []string) {
	for _, w := range warnings {
		c.Printf("Warning: %s.\n", w)
	}
}
