//go:build linux

package main

import (
	"context"
	"errors"

	amqp "github.com/rabbitmq/amqp091-go"
)

// rabbitMQ configures rabbitClassic or rabbitLog.
func (r *runner) rabbitMQ(name string) *system {
	epmd, p := r.newProcess(), r.newProcess()
	epmd.args = []string{"epmd", "-address", "127.0.0.1", "-port", port(epmd.addr)}
	p.args = []string{installed("rabbitmq", "usr/lib/rabbitmq/bin/rabbitmq-server")}
	p.files = map[string]string{"plugins": "[].", "rabbitmq.conf": "listeners.tcp.1 = " + p.addr + "\nlog.console.level = warning\n"}
	p.env = []string{
		"RUNNING_UNDER_SYSTEMD=true", // the script then execs the server instead of forking
		"HOME=" + p.dir, "ERL_EPMD_PORT=" + port(epmd.addr), "RABBITMQ_NODENAME=bench@localhost", "RABBITMQ_DIST_PORT=" + port(r.newAddr()),
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1}",
		"RABBITMQ_CONFIG_FILE=" + p.dir + "/rabbitmq.conf", "RABBITMQ_ENABLED_PLUGINS_FILE=" + p.dir + "/plugins",
		"RABBITMQ_MNESIA_BASE=" + p.data(), "RABBITMQ_LOG_BASE=" + p.dir, "RABBITMQ_LOGS=-",
	}
	return &system{name: name, helpers: []*process{epmd}, brokers: []*process{p}, open: openRabbitMQ}
}

type rabbitQueue struct {
	conn        *amqp.Connection
	channel     *amqp.Channel
	name, kind  string
	persistence uint8
}

// openRabbitMQ selects durability by the type of queue, since fsync is not a setting.
// A stream confirms from the page cache, and a transient message is confirmed from memory.
func openRabbitMQ(_ context.Context, s *system, o queueOptions) (_ queue, err error) {
	q := rabbitQueue{name: newName(), kind: "classic", persistence: amqp.Persistent}
	switch {
	case s.name == rabbitLog && o.fsync:
		q.kind = "quorum"
	case s.name == rabbitLog:
		q.kind = "stream"
	case !o.fsync:
		q.persistence = amqp.Transient
	}
	if q.conn, err = amqp.Dial("amqp://" + s.addr()); err != nil {
		return nil, err
	}
	if q.channel, err = q.conn.Channel(); err != nil {
		return nil, err
	}
	_, err = q.channel.QueueDeclare(q.name, true, false, false, false, amqp.Table{"x-queue-type": q.kind})
	return q, errors.Join(err, q.channel.Confirm(false), q.channel.Qos(prefetch, 0, false))
}

func (q rabbitQueue) send(ctx context.Context, n int) (err error) {
	confirms := make([]*amqp.DeferredConfirmation, n)
	for i := range confirms {
		if confirms[i], err = q.channel.PublishWithDeferredConfirm("", q.name, false, false, amqp.Publishing{DeliveryMode: q.persistence, Body: event(i)}); err != nil {
			return err
		}
	}
	for _, confirm := range confirms {
		if ok, err := confirm.WaitContext(ctx); !ok {
			return errors.Join(err, errors.New("a message was not confirmed"))
		}
	}
	return nil
}

func (q rabbitQueue) receive(_ context.Context, n int) error {
	stream, arguments := q.kind == "stream", amqp.Table{}
	if stream { // which also requires acknowledgements
		arguments["x-stream-offset"] = "first"
	}
	deliveries, err := q.channel.Consume(q.name, "", !stream, false, false, false, arguments)
	for i := 1; i <= n && err == nil; i++ {
		delivery, ok := <-deliveries
		if !ok {
			return amqp.ErrClosed
		}
		if stream && i%(prefetch/4) == 0 {
			err = delivery.Ack(true)
		}
	}
	return err
}

func (q rabbitQueue) close(context.Context) error {
	defer q.conn.Close()
	_, err := q.channel.QueueDelete(q.name, false, false, false)
	return err
}
