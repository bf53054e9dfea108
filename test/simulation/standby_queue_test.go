package simulation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// In this file, a share group's worker runs on the standby while that follows, and during its failover.

const (
	tailGroup = "tail" // only the standby has it
	tailTopic = "orders"
)

// tailWorker is a member of tailGroup that accepts every record. Its goroutine ends in stopTail.
type tailWorker struct {
	client   *kgo.Client
	cancel   context.CancelFunc
	running  sync.WaitGroup
	accepted sync.Map // by value
}

// startTail lets a worker finish records that are in no cut, so that a failover takes the log back below its group.
func (x *regions) startTail() {
	x.awaitProtection(x.standby)
	x.must(x.primary, setCutInterval+"0")
	x.primary.cutsStopped = true
	wait(x.ctx, time.Second)

	x.must(x.standby, "share-groups --reset-offsets --to-earliest --execute --group "+tailGroup+" --topic "+tailTopic)
	client, err := kgo.NewClient(kgo.SeedBrokers(brokerAddress(1)), kgo.Dialer(x.standby.net.Dial), kgo.DisableClientMetrics(),
		kgo.ShareGroup(tailGroup), kgo.ConsumeTopics(tailTopic))
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithCancel(x.ctx)
	w := &tailWorker{client: client, cancel: cancel}
	x.tail = w
	w.running.Go(func() {
		for ctx.Err() == nil {
			for _, r := range client.PollFetches(ctx).Records() {
				w.accepted.Store(string(r.Value), true)
				r.Ack(kgo.AckAccept)
			}
		}
	})

	// Two rounds are more than checkTail writes, so its records all get offsets that the group has passed.
	for range 2 {
		if err := x.feedTail(x.primary); err != nil {
			x.violate(liveness, "%v", err)
		}
	}
	wait(x.ctx, 2*time.Second) // for the acknowledgements
}

// feedTail writes new input, and returns an error unless the worker gets all of it.
func (x *regions) feedTail(c *region) (err error) {
	before := len(x.ledger.inputs[tailTopic])
	x.writeInput(c, tailTopic)

	for range 45 {
		wait(x.ctx, time.Second)
		err = nil
		for _, r := range x.ledger.inputs[tailTopic][before:] {
			if _, got := x.tail.accepted.Load(string(r.Value)); !got {
				err = errors.Join(err, fmt.Errorf("group %s did not get %s", tailGroup, r.Value))
			}
		}
		if err == nil {
			break
		}
	}
	return err
}

// checkTail follows a failover. The worker has not been restarted, and must get the next records.
func (x *regions) checkTail() {
	if x.tail == nil {
		return
	}
	if err := x.feedTail(x.standby); err != nil {
		x.violate("queues", "after the failover, %v", err)
	}
	x.stopTail()
}

// stopTail ends the worker, if there is one. Its group stays.
func (x *regions) stopTail() {
	if w := x.tail; w != nil {
		x.tail = nil
		w.cancel()
		w.running.Wait()
		w.client.Close()
	}
}
