// Package forwarding lets any broker on the embedded ZooKeeper serve the administrative requests that
// only the controller can carry out. The broker that receives a request authorizes, charges and audits
// it. It then sends the controller a command that needs ClusterAction and names no client. The
// controller audits that too, since any principal with ClusterAction can send it.
//
// The package has no state. Each command has one goroutine, which ends before the call returns.
//
// Invariants:
//  1. A change goes only to a controller that has just responded. Only a deletion by id goes to
//     another afterwards. If a change's outcome is unknown, the error is REQUEST_TIMED_OUT.
//  2. A forwarded deletion names each topic's id. A connection may deliver a command twice or late,
//     and the name may belong to a new topic by then.
package forwarding

import (
	"context"
	"errors"
	"sync"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// findTimeout outlasts the replacement of a dead controller. A broker that finds none by then is
	// probably cut off, and its client should try another.
	findTimeout = 8 * time.Second
	findBackoff = 50 * time.Millisecond
	// syncTimeout bounds the wait for a broker's metadata. A busy controller may never be done sending it.
	syncTimeout = 2 * time.Second
)

// Controller is this broker's own, active or not (*controller.Controller).
type Controller interface {
	IsActive() bool
	SyncBroker(ctx context.Context, broker int32)
}

// Options are the arguments of [New].
type Options struct {
	BrokerID   int32
	Metadata   *metadata.Cache
	Controller Controller
	Send       func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)
}

// Forwarder is safe for concurrent use.
type Forwarder struct{ o Options }

// New returns a Forwarder.
func New(o Options) *Forwarder { return &Forwarder{o} }

// Find returns the active controller, once that has brought this broker's metadata up to date. It
// returns nil if the controller is this broker, cannot be reached, or does not serve the commands.
func (f *Forwarder) Find(ctx context.Context) *Remote {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	for {
		controller, err := f.sync(ctx)
		if err == nil && controller != f.o.BrokerID {
			return &Remote{f, controller}
		}
		if err == nil || errors.Is(err, command.ErrUnsupported) {
			return nil
		}
		if !pacing.Sleep(ctx, findBackoff) {
			return nil
		}
	}
}

// Sync waits briefly until this broker's metadata shows all that the controller has done so far.
func (f *Forwarder) Sync(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	_, _ = f.sync(ctx) // the next controller sends all metadata anyway
}

func (f *Forwarder) sync(ctx context.Context) (controller int32, err error) {
	request := syncRequest{Broker: f.o.BrokerID}
	controller = f.o.Metadata.Cluster().ControllerID
	if f.o.Controller.IsActive() || controller == f.o.BrokerID {
		_, err = f.serveSync(ctx, request)
		return f.o.BrokerID, err
	}
	if controller < 0 {
		return controller, wire.NotController
	}
	return controller, f.call(ctx, controller, syncCommand, request, &struct{}{})
}

// call sends a command to a controller, and stops waiting once another broker has replaced it.
func (f *Forwarder) call(ctx context.Context, controller int32, name string, in, out any) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		replaced := func() bool { return f.o.Metadata.Cluster().ControllerID != controller }
		f.o.Metadata.WaitFor(replaced, ctx.Done())
		cancel()
	})
	send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
		return f.o.Send(ctx, controller, r)
	}
	return command.Call(ctx, send, name, in, out)
}
