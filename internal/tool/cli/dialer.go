package cli

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"
)

type dialerKey struct{}

// WithDialer returns a Call.Context in which [Call.Connect] opens its connections with dial, and
// without TLS. The simulation runs commands on its in-memory network in this way.
func WithDialer(ctx context.Context, dial func(ctx context.Context, network, address string) (net.Conn, error)) context.Context {
	return context.WithValue(ctx, dialerKey{}, []kgo.Opt{kgo.Dialer(dial)})
}

func dialerOptions(ctx context.Context) []kgo.Opt {
	options, _ := ctx.Value(dialerKey{}).([]kgo.Opt)
	return options
}
