package declare

import (
	"context"
	"errors"
	"fmt"

	"barnabas/internal/declare/spec"

	"github.com/twmb/franz-go/pkg/kerr"
)

// revocations end the access of the users whose password is replaced or removed, by name.
type revocations map[string]func(context.Context) error

func (c Cluster) planRevocations(ctx context.Context, steps []Step) (revocations, error) {
	planned := revocations{}
	for _, step := range steps {
		if !step.revokes {
			continue
		}
		revoke, err := c.PlanRevocation(ctx, step.Name, step.replacesPassword)
		if err != nil {
			return nil, &spec.Error{At: step.at, Err: fmt.Errorf("cannot end the password of user %s: %w", step.Name, err)}
		}
		planned[step.Name] = revoke
	}
	return planned, nil
}

// runAfter takes a batch of steps with their results. It goes on after a failure, because the next
// run finds no password to end, and so revokes nothing.
func (r revocations) runAfter(ctx context.Context, steps []Step, results []error) error {
	var errs []error
	for i, step := range steps {
		// A request that was retried finds the password gone.
		removed := results[i] == nil || errors.Is(results[i], kerr.ResourceNotFound)
		if step.revokes && removed {
			errs = append(errs, r[step.Name](ctx))
		}
	}
	return errors.Join(errs...)
}
