package interbroker

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/coordinator/markers"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// deadMachine responds to no packet.
type deadMachine struct{}

func (deadMachine) Dial(ctx context.Context, _ string) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestOnlyFencedMarkersStopWaitingForAReplacedLeader(t *testing.T) {
	const firstMove, lastMove = 2 * time.Second, 3 * time.Second
	for _, bumped := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := newTestClient(t)
			c.o.Dialer = func(string) peer.Dialer { return deadMachine{} }
			elect := func(partition, leader int32) {
				c.o.Metadata.Update(&kmsg.UpdateMetadataRequest{
					Version: 8,
					LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{
						ID: 2, Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{ListenerName: "DATA", Host: "two", Port: 9092}},
					}},
					TopicStates: []kmsg.UpdateMetadataRequestTopicState{{
						Topic:           "orders",
						PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Partition: partition, Leader: leader, LeaderEpoch: leader}},
					}},
				})
			}
			elect(0, 2)
			elect(1, 2)
			time.AfterFunc(firstMove, func() { elect(0, 3) })
			time.AfterFunc(lastMove, func() { elect(1, 3) })

			end := markers.End{Partitions: []wire.TopicPartition{{Topic: "orders", Partition: 0}, {Topic: "orders", Partition: 1}},
				Bumped: bumped}
			began := time.Now()
			_, err := c.WriteMarkers(t.Context(), 2, []markers.End{end})
			want, wantErr := c.optionsFor("").Timeout, context.DeadlineExceeded
			if bumped {
				want, wantErr = lastMove, context.Canceled
			}
			if waited := time.Since(began); !errors.Is(err, wantErr) || waited != want {
				t.Errorf("bumped %t: error = %v after %v, want %v after %v", bumped, err, waited, wantErr, want)
			}
		})
	}
}
