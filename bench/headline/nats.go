//go:build linux

package main

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// nats configures a server for each fsync setting.
func (r *runner) nats(fsync ...bool) *system {
	s := &system{name: jetStream, open: openNATS}
	for _, always := range fsync {
		p, interval := r.newProcess(), "2m"
		if always {
			interval = "always"
		}
		p.files = map[string]string{"nats.conf": fmt.Sprintf("listen: %q\njetstream { store_dir: %q, sync_interval: %q }\n", p.addr, p.data(), interval)}
		p.args = []string{installed("nats", "nats-server"), "-c", "nats.conf"}
		s.brokers = append(s.brokers, p)
	}
	return s
}

type natsQueue struct {
	js   jetstream.JetStream
	name string
}

func openNATS(ctx context.Context, s *system, o queueOptions) (queue, error) {
	conn, err := nats.Connect(s.addrFor(o), nats.NoReconnect())
	if err != nil {
		return nil, err
	}
	q := natsQueue{must(jetstream.New(conn)), newName()}
	_, err = q.js.CreateStream(ctx, jetstream.StreamConfig{Name: q.name, Storage: jetstream.FileStorage})
	return q, err
}

func (q natsQueue) send(ctx context.Context, n int) (err error) {
	acks := make([]jetstream.PubAckFuture, n)
	for i := range acks {
		if acks[i], err = q.js.PublishAsync(q.name, event(i)); err != nil {
			return err
		}
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (q natsQueue) receive(ctx context.Context, n int) error {
	consumer, err := q.js.OrderedConsumer(ctx, q.name, jetstream.OrderedConsumerConfig{})
	if err != nil {
		return err
	}
	messages, err := consumer.Messages(jetstream.PullMaxMessages(prefetch))
	if err != nil {
		return err
	}
	defer messages.Stop()
	for ; n > 0 && err == nil; n-- {
		_, err = messages.Next()
	}
	return err
}

func (q natsQueue) close(ctx context.Context) error {
	defer q.js.Conn().Close()
	return q.js.DeleteStream(ctx, q.name)
}
