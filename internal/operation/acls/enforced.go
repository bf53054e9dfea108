package acls

import (
	"context"
	"errors"

	"barnabas/internal/clientconn"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Enforced reports whether the cluster has an authorizer. It needs no right, since only an authorizer denies.
func Enforced(ctx context.Context, client *kgo.Client) (bool, error) {
	few := All()
	few.Resource = acl.Cluster
	_, err := clientconn.Ask(ctx, client, func(ctx context.Context) ([]acl.Binding, error) { return Find(ctx, client, few) })

	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		return false, nil
	case errors.Is(err, kerr.ClusterAuthorizationFailed), errors.Is(err, wire.ErrOmittedACLs):
		return true, nil
	}
	return err == nil, err
}
