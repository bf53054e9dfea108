package users

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

var mechanisms = map[string]kadm.ScramMechanism{
	"SCRAM-SHA-256": kadm.ScramSha256,
	"SCRAM-SHA-512": kadm.ScramSha512,
}

// Mechanisms returns the names of the SCRAM mechanisms, the strongest last.
func Mechanisms() []string { return slices.Sorted(maps.Keys(mechanisms)) }

// RejectedError says why an operation was not begun. Nothing has changed.
type RejectedError struct{ Message string }

func (e *RejectedError) Error() string { return e.Message }

func reject(format string, args ...any) error { return &RejectedError{fmt.Sprintf(format, args...)} }

// User is a SCRAM user.
type User struct {
	Name string
	// Iterations has an entry for each mechanism that the user has a password for.
	Iterations map[string]int32
}

// Mechanisms returns the user's, the strongest last.
func (u User) Mechanisms() []string { return slices.Sorted(maps.Keys(u.Iterations)) }

// Caller is how the client of an operation logs in. It is zero without SASL.
type Caller struct{ User, Mechanism string }

// Is reports whether the caller logs in with the SCRAM password of a user.
func (c Caller) Is(name string) bool {
	_, scram := mechanisms[c.Mechanism]
	return scram && c.User == name
}

// Prefer picks the caller's own mechanism, since its listener is known to offer that, or else the last.
func (c Caller) Prefer(candidates []string) string {
	if slices.Contains(candidates, c.Mechanism) {
		return c.Mechanism
	}
	return candidates[len(candidates)-1]
}

// List returns those of the named users that exist, or all users, in order of name.
func List(ctx context.Context, client *kgo.Client, names ...string) ([]User, error) {
	described, err := operation.Hedge(ctx, func(ctx context.Context) (kadm.DescribedUserSCRAMs, error) {
		return kadm.NewClient(client).DescribeUserSCRAMs(ctx, names...)
	})
	if err != nil {
		return nil, err
	}
	var users []User
	for _, d := range described.Sorted() {
		if d.Err != nil && !errors.Is(d.Err, kerr.ResourceNotFound) {
			return nil, operation.WithMessage(d.Err, d.ErrMessage)
		}
		user := User{Name: d.User, Iterations: map[string]int32{}}
		for _, credential := range d.CredInfos {
			user.Iterations[credential.Mechanism.String()] = credential.Iterations
		}
		if len(user.Iterations) > 0 {
			users = append(users, user)
		}
	}
	return users, nil
}

// Find returns a user, which must exist.
func Find(ctx context.Context, client *kgo.Client, name string) (User, error) {
	users, err := List(ctx, client, name)
	if err != nil {
		return User{}, err
	}
	if len(users) == 0 {
		return User{}, reject(`There is no SCRAM user %s. "barnabas users list" shows the users, and "barnabas users create" adds one.`, name)
	}
	return users[0], nil
}
