package command

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	electionTimeout = 30 * time.Second
	electionBackoff = 200 * time.Millisecond
	// lookupInterval is how long a request waits before the controller is looked up again.
	lookupInterval = 500 * time.Millisecond
)

// CallController is Call to the active controller. It retries while the controller is unreachable or the
// handler returns wire.NotController. It never abandons the command, so it sends that only to a controller
// that has just responded.
func CallController(ctx context.Context, client *kgo.Client, name string, in, out any) error {
	return callController(ctx, client, name, in, out, func(controller int32) Sender {
		return func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
			if _, err := untilDeposed(client, controller)(ctx, noTopics()); err != nil {
				return nil, err
			}
			return client.Broker(int(controller)).Request(ctx, r)
		}
	})
}

// PollController is CallController for a command that may be interrupted and repeated at any time.
func PollController(ctx context.Context, client *kgo.Client, name string, in, out any) error {
	return callController(ctx, client, name, in, out, func(controller int32) Sender { return untilDeposed(client, controller) })
}

// untilDeposed returns a Sender that leaves a controller that hangs as soon as a broker names another.
func untilDeposed(client *kgo.Client, controller int32) Sender {
	return func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
		waiting, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() { // outlasts the request by at most one lookup
			for pacing.Sleep(waiting, lookupInterval) {
				if now, _ := findController(ctx, client); now >= 0 && now != controller {
					cancel()
				}
			}
		}()
		return client.Broker(int(controller)).Request(waiting, r)
	}
}

func noTopics() *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
}

func callController(ctx context.Context, client *kgo.Client, name string, in, out any, to func(int32) Sender) error {
	for deadline := time.Now().Add(electionTimeout); ; {
		controller, err := findController(ctx, client)
		if err != nil {
			return err
		}
		unreachable := false
		err = Call(ctx, func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
			if controller < 0 {
				return nil, wire.NotController
			}
			response, err := to(controller)(ctx, r)
			unreachable = err != nil && !LacksAPI(err)
			return response, err
		}, name, in, out)
		if retry := unreachable || errors.Is(err, wire.NotController); !retry || time.Now().After(deadline) {
			return err
		}
		if !pacing.Sleep(ctx, electionBackoff) {
			return err
		}
	}
}

// findController returns -1 if there is none. kgo asks the brokers in turn, also one that hangs, so a slow
// request is sent again and the first result counts. The others end with their responses or with the client:
// to cancel them would close connections that the command may use.
func findController(ctx context.Context, client *kgo.Client) (int32, error) {
	type result struct {
		cluster *kmsg.MetadataResponse
		err     error
	}
	first := make(chan result, 1)
	for {
		go func() {
			cluster, err := noTopics().RequestWith(ctx, client)
			select {
			case first <- result{cluster, err}:
			default:
			}
		}()
		select {
		case r := <-first:
			if r.err != nil {
				return -1, r.err
			}
			return r.cluster.ControllerID, nil
		case <-time.After(lookupInterval):
		}
	}
}
