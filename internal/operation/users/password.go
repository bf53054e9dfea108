package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// defaultIterations is the default of Kafka's tools, and the least that brokers accept.
const defaultIterations = 4096

// ConnectionsRemain is what to tell whoever has changed a password without a revocation.
const ConnectionsRemain = "Open connections and delegation tokens keep working."

// ErrMayHaveChanged is wrapped by a failure after which the new password may be the only one that works.
var ErrMayHaveChanged = errors.New("the password may have changed")

// AddMechanism has the next [SetPassword] cover a mechanism. With 0 iterations it keeps the user's, or takes the default.
func (u User) AddMechanism(name string, iterations int32) error {
	if _, known := mechanisms[name]; !known {
		return reject("Invalid mechanism %q: expected SCRAM-SHA-256 or SCRAM-SHA-512.", name)
	}
	iterations = cmp.Or(iterations, u.Iterations[name], defaultIterations)
	if err := checkIterations(iterations); err != nil {
		return err
	}
	u.Iterations[name] = iterations
	return nil
}

// SetPassword changes every mechanism of a user, or else the old password would still log in. It
// closes no connection; see [Revocation].
func SetPassword(ctx context.Context, client *kgo.Client, user User, password string) error {
	if password == "" {
		return reject("The password is missing.")
	}
	var upserts []kadm.UpsertSCRAM
	for _, name := range user.Mechanisms() {
		upsert, err := SaltPassword(user.Name, password, mechanisms[name], user.Iterations[name])
		if err != nil {
			return err
		}
		upserts = append(upserts, upsert)
	}
	// One at a time, since Kafka rejects a request that names a user twice.
	for i, upsert := range upserts {
		results, err := kadm.NewClient(client).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{upsert})
		switch err := alterError(results[user.Name], err); {
		case err == nil:
		case i == 0 && isDefiniteRejection(err):
			return err
		default:
			return fmt.Errorf("%w: %w", ErrMayHaveChanged, err)
		}
	}
	return nil
}

func alterError(result kadm.AlteredUserSCRAM, err error) error {
	if err != nil {
		return err
	}
	return operation.WithMessage(result.Err, result.ErrMessage)
}

// isDefiniteRejection reports whether a broker has responded that it made no change.
func isDefiniteRejection(err error) bool {
	code, responded := errors.AsType[*kerr.Error](err)
	return responded && !code.Retriable && code != kerr.UnknownServerError
}
