package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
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
	described, err := describeCredentials(ctx, client, names)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(described.ErrorCode); err != nil {
		return nil, err
	}

	var users []User
	for _, d := range described.Results {
		if err := operation.ResponseError(d.ErrorCode, d.ErrorMessage); err != nil && !errors.Is(err, kerr.ResourceNotFound) {
			return nil, err
		}
		user := User{Name: d.User, Iterations: map[string]int32{}}
		for _, credential := range d.CredentialInfos {
			user.Iterations[kadm.ScramMechanism(credential.Mechanism).String()] = credential.Iterations
		}
		if len(user.Iterations) > 0 {
			users = append(users, user)
		}
	}

	slices.SortFunc(users, func(a, b User) int { return cmp.Compare(a.Name, b.Name) })
	return users, nil
}

// probeUser is described to find a broker that responds and reaches ZooKeeper. It need not exist.
const probeUser = "probe"

// describeCredentials describes the named users, or all. A broker reads each user from ZooKeeper, so the
// request for all of them goes to the broker that was the first to describe one, and to another only if that hangs.
func describeCredentials(ctx context.Context, client *kgo.Client, names []string) (*kmsg.DescribeUserSCRAMCredentialsResponse, error) {
	wantsAll := len(names) == 0
	if wantsAll {
		names = []string{probeUser}
	}

	request := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, name := range names {
		request.Users = append(request.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
	}
	broker, response, err := clientconn.FindResponder(ctx, client, request)
	if err != nil {
		return nil, err
	}

	// After a denial, a second request would only add another to the broker's log.
	described := response.(*kmsg.DescribeUserSCRAMCredentialsResponse)
	if !wantsAll || described.ErrorCode != 0 {
		return described, nil
	}
	return kmsg.NewPtrDescribeUserSCRAMCredentialsRequest().RequestWith(ctx, broker)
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
