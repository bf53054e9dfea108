package grouplist

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// condition is what a broker of a cluster does.
type condition string

const (
	healthy      condition = "healthy"
	silent       condition = "silent" // and still registered
	unregistered condition = "unregistered"
	loading      condition = "loading"
	deposed      condition = "deposed"  // it has lost its partition, and the first metadata does not show that yet
	replaced     condition = "replaced" // silent, and broker 0 has taken over
)

// cluster has one group and one partition of the offsets topic for each broker. Broker 0 is always healthy.
type cluster struct {
	brokers  []condition
	isHidden bool // the caller may not describe the offsets topic
}

func (c *cluster) leader(partition int) int32 {
	if c.brokers[partition] == replaced {
		return 0
	}
	return int32(partition)
}

func (c *cluster) describe() (*kmsg.MetadataResponse, error) {
	metadata := &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{
		{Topic: new(topicname.Offsets)},
		{Topic: new("offline"), Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: NoLeader}}},
	}}
	for i, state := range c.brokers {
		if state != unregistered {
			metadata.Brokers = append(metadata.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(i)})
		}
		if !c.isHidden {
			partition := kmsg.MetadataResponseTopicPartition{Partition: int32(i), Leader: c.leader(i)}
			metadata.Topics[0].Partitions = append(metadata.Topics[0].Partitions, partition)
		}
	}
	return metadata, nil
}

func (c *cluster) send(_ context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
	state := c.brokers[broker]
	if state == silent || state == unregistered || state == replaced {
		return nil, errors.New("no response")
	}
	if r.Key() == kmsg.Metadata.Int16() {
		own, _ := c.describe()
		if state == deposed {
			own.Topics[0].Partitions[broker].Leader = 0
		}
		return own, nil
	}

	response := new(kmsg.ListGroupsResponse)
	if state == loading {
		response.ErrorCode = int16(wire.CoordinatorLoadInProgress)
	}
	for partition := range c.brokers {
		if state == healthy && c.leader(partition) == broker {
			response.Groups = append(response.Groups, kmsg.ListGroupsResponseGroup{Group: fmt.Sprint(partition)})
		}
	}
	return response, nil
}

func TestAListHasAnErrorExactlyIfItLacksAGroup(t *testing.T) {
	all := []condition{healthy, silent, unregistered, loading, deposed, replaced}
	for _, first := range all {
		for _, second := range all {
			c := &cluster{brokers: []condition{healthy, first, second}}
			var wantGroups []string
			wantFailed := map[int32]bool{}
			for i, state := range c.brokers {
				switch state {
				case healthy, replaced:
					wantGroups = append(wantGroups, fmt.Sprint(i))
				case unregistered:
					wantFailed[NoLeader] = true
				default:
					wantFailed[int32(i)] = true
				}
			}

			synctest.Test(t, func(t *testing.T) {
				listed, err := OfCluster(t.Context(), c.describe, c.send)
				if got := listed.Groups(); !slices.Equal(got, wantGroups) {
					t.Errorf("brokers %v: groups = %q, want %q", c.brokers, got, wantGroups)
				}
				got, want := slices.Sorted(maps.Keys(Failures(err))), slices.Sorted(maps.Keys(wantFailed))
				if !slices.Equal(got, want) || IsPartial(err) != (len(want) > 0) {
					t.Errorf("brokers %v: failed brokers = %v (%v), want %v", c.brokers, got, err, want)
				}
			})
		}
	}
}

func TestEveryLiveBrokerCountsIfTheCoordinatorsAreHidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{brokers: []condition{healthy, healthy, replaced}, isHidden: true}
		const want = "not all groups could be listed: broker 2: no response"
		if listed, err := OfCluster(t.Context(), c.describe, c.send); len(listed) != 3 || err == nil || err.Error() != want {
			t.Errorf("groups = %q, %v; want three, and %q", listed.Groups(), err, want)
		}
	})
}

func TestAShortMoveOfACoordinatorIsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := &cluster{brokers: []condition{healthy, unregistered}}, time.Now()
		describe := func() (*kmsg.MetadataResponse, error) {
			if time.Since(began) >= time.Second {
				c.brokers[1] = replaced
			}
			return c.describe()
		}
		if listed, err := OfCluster(t.Context(), describe, c.send); len(listed) != 2 || err != nil {
			t.Errorf("groups = %q, %v; want both", listed.Groups(), err)
		}
	})
}

func TestACoordinatorThatIsReplacedDuringAPauseIsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{brokers: []condition{healthy, deposed}}
		resumes := time.Now().Add(8 * time.Second)
		describe := func() (*kmsg.MetadataResponse, error) {
			if time.Now().After(resumes) {
				c.brokers[1] = replaced
			}
			return c.describe()
		}
		send := func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
			if broker == 1 {
				<-time.After(time.Until(resumes))
			}
			return c.send(ctx, broker, r)
		}
		if listed, err := OfCluster(t.Context(), describe, send); len(listed) != 2 || err != nil {
			t.Errorf("groups = %q, %v; want both", listed.Groups(), err)
		}
	})
}
