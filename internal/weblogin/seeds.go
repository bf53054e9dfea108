package weblogin

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// hedgeAfter is how long one bootstrap server may be silent before the next is asked too.
const hedgeAfter = time.Second

// seedChoice remembers which bootstrap server has responded last. Each check has a new client, which
// would otherwise choose at random, and wait for a frozen node again and again.
type seedChoice struct {
	first int // an index, modulo the number of servers
}

// logIn returns the verdict of the first server that accepts or rejects the login, or else the first
// error. The requests to the others end with ctx or with the client, and the caller ends both.
func (c *seedChoice) logIn(ctx context.Context, k *kgo.Client) (failure error) {
	type result struct {
		seed int
		err  error
	}
	seeds := k.SeedBrokers()
	results := make(chan result, len(seeds))

	for asked, failed := 0, 0; failed < len(seeds); {
		if asked < len(seeds) {
			seed := (c.first + asked) % len(seeds)
			asked++
			go func() { results <- result{seed, logIn(ctx, seeds[seed])} }()
		}

		select {
		case r := <-results:
			if r.err == nil || errors.Is(r.err, kerr.SaslAuthenticationFailed) {
				c.first = r.seed
				return r.err
			}
			failed++
			failure = cmp.Or(failure, r.err)
		case <-time.After(hedgeAfter):
		case <-ctx.Done():
			return cmp.Or(failure, ctx.Err())
		}
	}
	return failure
}
