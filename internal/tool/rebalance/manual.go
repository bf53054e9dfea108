package rebalance

import (
	"context"
	"fmt"
	"time"

	"barnabas/internal/cluster/mover"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// WarnOfAutomaticMode follows a manual assignment of new partitions. That has succeeded either way,
// so a principal that may not ask the controller gets no warning.
func WarnOfAutomaticMode(c *cli.Call, k *kgo.Client) {
	ctx, cancel := context.WithTimeout(c.Context, 5*time.Second)
	defer cancel()

	if status, _ := (mover.Client{Kafka: k}).Status(ctx); status != nil && status.Auto {
		fmt.Fprintln(c.Err, "Warning: automatic balancing is on, and changes assignments that leave the cluster uneven. "+
			"balance.auto.enable=false turns it off.")
	}
}
