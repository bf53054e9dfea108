package diagnosis

import (
	"context"
	"errors"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AnyBroker sends a request that changes nothing to whichever broker is reachable. Without a quorum,
// dead brokers stay in the metadata, and the client alone may spend all its attempts on them.
type AnyBroker struct{ Client *kgo.Client }

// Request implements kmsg.Requestor.
func (a AnyBroker) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	response, err := a.Client.Request(ctx, request)
	_, isOfNetwork := errors.AsType[*net.OpError](err)
	if !isOfNetwork && !errors.Is(err, io.EOF) {
		return response, err
	}

	for _, broker := range a.Client.DiscoveredBrokers() {
		if response, err := broker.Request(ctx, request); err == nil {
			return response, nil
		}
	}
	return nil, err
}
