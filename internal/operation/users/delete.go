package users

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/operation/acls"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Deletion is what deleting a user removes. It keeps the ACLs that deny, because a connection that
// outlives the password, as on Kafka, must not gain anything.
type Deletion struct {
	Name       string
	Mechanisms []string
	ACLs       []acl.Binding

	revocation  *Revocation // nil if the user keeps a password
	hasUnlisted bool        // some of its ACLs are too long to be listed, and the filter removes them too
}

// PlanDeletion rejects a user that does not exist, and those of invariant 2.
func PlanDeletion(ctx context.Context, client *kgo.Client, caller Caller, name string) (*Deletion, error) {
	if caller.Is(name) {
		return nil, reject("You are logged in as %s, so deleting that user could lock you out. Log in as another administrator.", name)
	}
	user, err := Find(ctx, client, name)
	if _, missing := errors.AsType[*RejectedError](err); missing {
		return nil, reject("%v If connections have outlived its password, create the user and then delete it.", err)
	}
	if err != nil {
		return nil, err
	}
	d := &Deletion{Name: name, Mechanisms: user.Mechanisms()}
	if !sharesPrincipal(name) {
		d.ACLs, err = clientconn.Ask(ctx, client, func(ctx context.Context) ([]acl.Binding, error) {
			return acls.Find(ctx, client, aclsOf(name, acl.Allow))
		})
		d.hasUnlisted = errors.Is(err, wire.ErrOmittedACLs)
		if err != nil && !d.hasUnlisted && !errors.Is(err, kerr.SecurityDisabled) {
			return nil, err
		}
	}
	d.revocation, err = PlanRevocationIfSupported(ctx, client, name)
	return d, err
}

// OnlyPassword narrows the deletion to the password of one mechanism.
func (d *Deletion) OnlyPassword(mechanism string) error {
	if !slices.Contains(d.Mechanisms, mechanism) {
		return reject("%s has no password for the mechanism %q.", d.Name, mechanism)
	}
	if len(d.Mechanisms) > 1 {
		d.revocation = nil
	}
	d.Mechanisms = []string{mechanism}
	d.ACLs, d.hasUnlisted = nil, false
	return nil
}

// Apply deletes the user, and ends its access on the brokers that can. It sets ACLs to those that it has removed.
func (d *Deletion) Apply(ctx context.Context, client *kgo.Client) (revoked Revoked, err error) {
	controller, err := awaitController(ctx, client)
	if err != nil {
		return revoked, err
	}

	if len(d.ACLs) > 0 || d.hasUnlisted {
		// Any broker would do, but this one is known not to hang.
		d.ACLs, err = acls.Delete(ctx, controller, []acl.Filter{aclsOf(d.Name, acl.Allow)})
		if err != nil {
			return revoked, err
		}
	}

	for i, name := range d.Mechanisms {
		deletion := kadm.DeleteSCRAM{User: d.Name, Mechanism: mechanisms[name]}
		results, err := kadm.NewClient(client).AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{deletion}, nil)
		err = alterError(results[d.Name], err)
		// A request that was retried finds the password gone, and the revocation is still due.
		if err != nil && !errors.Is(err, kerr.ResourceNotFound) {
			if i > 0 || len(d.ACLs) > 0 {
				err = operation.Partly("The user has lost the ACLs that allowed it, but may still have a password.", err)
			}
			return revoked, err
		}
	}

	if d.revocation == nil {
		return revoked, nil
	}
	revoked, err = d.revocation.Apply(ctx, client)
	if err != nil {
		return revoked, operation.Partly("The user is deleted, but may still have connections.",
			fmt.Errorf("%w; the password is deleted, so create the user and delete it again", err))
	}
	return revoked, nil
}
