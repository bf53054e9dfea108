package connectors

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"barnabas/internal/operation/connectors"
	"barnabas/internal/tool/cli"
)

func (s *session) printList(l connectors.Listing) error {
	connectors.AddLags(s.Context, s.kafka, l.Connectors)
	if s.JSON {
		return s.PrintJSON(l)
	}
	if len(l.Connectors) == 0 {
		s.Printf("No connector was found. They appear when Connect runs in distributed mode, and you may read its status topic.\n")
		return nil
	}

	rows := [][]string{{"CONNECTOR", "CLUSTER", "STATE", "RUNNING", "LAG", "CAUSE"}}
	for _, one := range l.Connectors {
		lag := "-"
		if one.Lag != nil {
			lag = fmt.Sprint(*one.Lag)
		}
		rows = append(rows, []string{one.Name, one.Cluster, stateText(one), fmt.Sprintf("%d/%d", one.Running, one.Tasks), lag, cmp.Or(one.Cause, "-")})
	}
	s.PrintColumns(0, rows)
	return nil
}

func stateText(one connectors.Connector) string {
	if one.Unconfirmed != "" {
		return string(one.State) + " (unconfirmed)"
	}
	return string(one.State)
}

func (s *session) describe(one connectors.Connector) error {
	withLag := []connectors.Connector{one}
	connectors.AddLags(s.Context, s.kafka, withLag)
	one = withLag[0]
	if s.JSON {
		return s.PrintJSON(one)
	}

	s.Printf("Connector %s of %s is %s.\n", s.Escape(one.Name), s.Escape(one.Cluster), s.Escape(stateText(one)))
	if len(one.Topics) > 0 {
		s.Printf("It has used %s.\n", s.Escape(cli.Named("topic", one.Topics)))
	}
	if one.Lag != nil {
		s.Printf("Its group %s has a lag of %d.\n", s.Escape(one.Group), *one.Lag)
	}

	rows := [][]string{{"PART", "STATE", "WORKER", "SINCE", "CAUSE"}}
	for _, p := range one.Parts {
		since := "-"
		if !p.Since.IsZero() {
			since = p.Since.Format(time.RFC3339)
		}
		rows = append(rows, []string{p.Name(), string(p.State), cmp.Or(p.Worker, "-"), since, cmp.Or(p.Cause, "-")})
	}
	s.Printf("\n")
	s.PrintColumns(0, rows)

	// The tasks of a connector usually fail alike.
	printed := map[string]bool{"": true}
	for _, p := range one.Parts {
		if !printed[p.Trace] {
			printed[p.Trace] = true
			s.Printf("\nTrace of %s:\n%s\n", p.Name(), strings.TrimSpace(p.Trace))
		}
	}
	return nil
}
