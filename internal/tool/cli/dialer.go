package cli

import (
	"context"

	"barnabas/internal/security"
)

type dialerKey struct{}

// WithDialer returns a Call.Context in which [Call.Connect] opens its connections with dial.
// The simulation runs commands on its in-memory network in this way.
func WithDialer(ctx context.Context, dial security.DialFunc) context.Context {
	return context.WithValue(ctx, dialerKey{}, dial)
}

func dialerOf(ctx context.Context) security.DialFunc {
	dial, _ := ctx.Value(dialerKey{}).(security.DialFunc)
	return dial
}
