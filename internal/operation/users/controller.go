package users

import (
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// electionTimeout outlasts the ZooKeeper session of a hung Kafka controller.
	electionTimeout = 30 * time.Second
	electionBackoff = 200 * time.Millisecond
)

// awaitController returns a controller that has just responded, which the client then uses too. Only
// the controller changes passwords, and franz-go stays with a hung one long after it was replaced.
func awaitController(ctx context.Context, client *kgo.Client) (*kgo.Broker, error) {
	start := time.Now()
	for {
		cluster, err := operation.DescribeBrokers(ctx, client)
		if err != nil {
			return nil, err
		}
		// The timeout grows, so that a controller which is only slow is reached in the end.
		err = pingController(ctx, client, cluster.ControllerID, time.Second+time.Since(start)/2)
		if err == nil {
			return client.Broker(int(cluster.ControllerID)), nil
		}
		if isDefiniteRejection(err) || time.Since(start) > electionTimeout {
			return nil, fmt.Errorf("waiting for a controller: %w", err)
		}
		if !pacing.Sleep(ctx, electionBackoff) {
			return nil, ctx.Err()
		}
	}
}

func pingController(ctx context.Context, client *kgo.Client, id int32, timeout time.Duration) error {
	if id < 0 {
		return errors.New("none is elected")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := client.Broker(int(id)).Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	return err
}
