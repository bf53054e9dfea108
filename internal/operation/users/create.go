package users

import (
	"cmp"
	"context"
	"regexp"

	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kgo"
)

// newName is what needs no quoting in any client's settings, and has no colon, which HTTP Basic forbids.
var newName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,199}$`)

// sharesPrincipal reports whether the ACLs of a user's name apply to others too.
func sharesPrincipal(name string) bool { return name == acl.Wildcard || name == "ANONYMOUS" }

// NewUser describes a user to create. Only the name is required.
type NewUser struct {
	Name       string
	Mechanism  string
	Iterations int32
	Rights     Rights
}

// Creation is a user that can be created.
type Creation struct {
	User   User
	rights Rights
}

// PlanCreation rejects an invalid user, one that exists, and rights that the cluster would not enforce.
func PlanCreation(ctx context.Context, client *kgo.Client, caller Caller, wanted NewUser) (*Creation, error) {
	if !newName.MatchString(wanted.Name) || sharesPrincipal(wanted.Name) {
		return nil, reject("Invalid user name %q: expected letters, digits, '.', '_', '@' and '-', and not ANONYMOUS.", wanted.Name)
	}
	user := User{Name: wanted.Name, Iterations: map[string]int32{}}
	if err := user.AddMechanism(cmp.Or(wanted.Mechanism, caller.Prefer(Mechanisms())), wanted.Iterations); err != nil {
		return nil, err
	}
	existing, err := List(ctx, client, user.Name)
	if err != nil {
		return nil, err
	}
	if len(existing) > 0 {
		return nil, reject(`User %s exists. "barnabas users set-password" replaces the password, and "barnabas users grant" grants more.`, user.Name)
	}
	if err := wanted.Rights.CheckEnforced(ctx, client, user.Name); err != nil {
		return nil, err
	}
	return &Creation{User: user, rights: wanted.Rights}, nil
}

// Apply adds the ACLs, and then the password.
func (c *Creation) Apply(ctx context.Context, client *kgo.Client, password string) (Granted, error) {
	granted, err := Grant(ctx, client, c.User, c.rights)
	if err != nil {
		return Granted{}, err
	}
	return granted, SetPassword(ctx, client, c.User, password)
}
