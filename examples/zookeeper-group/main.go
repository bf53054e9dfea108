// Zookeeper-group is a member of a consumer group that ZooKeeper coordinates. It prints each record,
// at least once, of all topics that match a filter. That includes topics that are created later.
// Start it twice to see the members divide the partitions, and stop one to see the other take over.
//
//	go run ./examples/zookeeper-group -topics 'orders.*'
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"barnabas/client"
)

func main() {
	zookeeper := flag.String("zookeeper", "localhost:2181", "the address of ZooKeeper")
	topics := flag.String("topics", "orders.*", "a regular expression that matches whole topic names")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *zookeeper, *topics); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, zookeeper, topics string) error {
	filter, err := client.WhiteList(topics)
	if err != nil {
		return err
	}

	consumer, err := client.NewConsumer(ctx,
		client.ZooKeeper(zookeeper),
		client.Group("bakery"),
		client.AutoCommit(5*time.Second),
		client.Rebalances(30, 2*time.Second), // enough to outlast the session of a crashed member
		client.OnRebalance(client.Listener{
			BeforeStart: func(partitions map[string][]int32) { log.Print("claimed ", partitions) },
		}),
	)
	if err != nil {
		return ignoreStop(ctx, err)
	}
	defer consumer.Close()

	streams, err := consumer.FilterStreams(ctx, filter, 1)
	if err != nil {
		return ignoreStop(ctx, err)
	}
	err = streams[0].Process(ctx, handle)

	// Close commits too, but only logs a failure.
	return errors.Join(ignoreStop(ctx, err), consumer.Commit(context.Background()))
}

// handle stands for your work. If it returns an error, the record stays uncommitted, and the group gets it again.
func handle(_ context.Context, m client.Message) error {
	_, err := fmt.Printf("%s-%d at %d: %s\n", m.Topic, m.Partition, m.Offset, m.Value)
	return err
}

// ignoreStop drops the error of a call that the signal has interrupted.
func ignoreStop(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}
