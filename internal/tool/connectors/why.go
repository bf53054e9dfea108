package connectors

import (
	"context"
	"strings"

	"barnabas/internal/operation/connectors"
	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ExplainSink prints and returns why the sink of a group does not run. It sends no request for a
// group that is not named as a sink's, and it never fails "barnabas why".
func ExplainSink(c *cli.Call, k *kgo.Client, props map[string]string, group string) (reasons []groups.Reason) {
	name, isSink := strings.CutPrefix(group, connectors.SinkGroupPrefix)
	if !isSink {
		return nil
	}

	ctx, cancel := context.WithTimeout(c.Context, rebalancePatience+cli.WhyTimeout)
	defer cancel()
	l, err := newSession(c, k, props).list(ctx)
	if err != nil {
		c.Warnf("the states of Kafka Connect could not be read: %s", cli.ErrorText(err))
		return nil
	}

	sinks := l.Named(name)
	if len(sinks) == 0 {
		// An application may have such a name too, so this is no reason for its lag.
		for _, warning := range l.Warnings {
			c.Warnf("%s", c.Escape(warning))
		}
		if !l.HasWorkers {
			c.Notef("No worker of Kafka Connect is visible. If this group is a sink's, its workers are down or standalone, " +
				"or you lack Describe on their group.")
		}
	}

	for _, sink := range sinks {
		reason, ok := sink.LagReason()
		if !ok {
			continue
		}

		reasons = append(reasons, reason)
		c.Printf("%s\n", c.Escape(reason.Text))
		c.Printf("To see its tasks:\n  %s\n", c.Escape(describeCommand(c, sink, len(sinks) > 1)))
	}
	return reasons
}

func describeCommand(c *cli.Call, sink connectors.Connector, isAmbiguous bool) string {
	if isAmbiguous {
		return c.Suggest("connectors", "describe", sink.Name, "--cluster", sink.Cluster)
	}
	return c.Suggest("connectors", "describe", sink.Name)
}
