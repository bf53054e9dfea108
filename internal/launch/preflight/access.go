package preflight

import (
	"context"
	"net/netip"
	"slices"

	"barnabas/internal/security/acl"
)

// checkClusterAction verifies that this configuration authorizes the principal
// that the broker logs in with. Otherwise it would deny the controller and its
// followers, which usually share that principal.
func (in *inspection) checkClusterAction(ctx context.Context, principal string) error {
	c := in.Config
	if !c.HasAuthorizer() || principal == "" {
		return nil
	}

	patterns := []acl.Pattern{{Resource: acl.Cluster, Type: acl.Literal, Name: acl.ClusterName}, {Resource: acl.Cluster, Type: acl.Literal, Name: acl.Wildcard}}
	for i := range acl.ClusterName {
		patterns = append(patterns, acl.Pattern{Resource: acl.Cluster, Type: acl.Prefixed, Name: acl.ClusterName[:i+1]})
	}

	var paths []string
	for _, p := range patterns {
		paths = append(paths, p.Node().Path())
	}
	nodes, err := in.read(ctx, paths...)
	if err != nil {
		return err
	}

	lists, hosts := map[acl.Pattern]acl.List{}, []string{acl.Wildcard}
	for i, data := range nodes {
		if data != nil {
			lists[patterns[i]] = acl.Decode(data)
		}
		for _, e := range lists[patterns[i]].Entries {
			if addr, err := netip.ParseAddr(e.Host); err == nil {
				hosts = append(hosts, addr.String())
			}
		}
	}

	policy := acl.NewPolicy(c.SuperUsers(), c.Bool("allow.everyone.if.no.acl.found")).With(lists)
	if !slices.ContainsFunc(hosts, func(host string) bool { // the source addresses of brokers are unknown
		return policy.Permitted(acl.Subject{Principal: principal, Host: host}, acl.Cluster, acl.ClusterName).Has(acl.ClusterAction)
	}) {
		in.Cluster.Blockers.addf("super.users", "the inter-broker principal %s is not a super user, and no ACL allows it ClusterAction: "+
			"controller requests and replication would be denied", principal)
	}
	return nil
}
