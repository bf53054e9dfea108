package acls

import (
	"cmp"
	"context"
	"log/slog"
	"strings"

	"barnabas/internal/cluster/authorizer"
	"barnabas/internal/config"
	"barnabas/internal/operation/acls"
	"barnabas/internal/security/acl"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// aclStore reaches the ACLs of a cluster through a broker or through ZooKeeper.
type aclStore interface {
	find(context.Context, acl.Filter) ([]acl.Binding, error)
	create(context.Context, []acl.Binding) error
	delete(context.Context, []acl.Filter) ([]acl.Binding, error)
}

func withACLStore(c *cli.Call, f func(aclStore) error) error {
	if c.Args.Has("bootstrap-server") {
		return c.WithAdmin(func(_ *kadm.Client, client *kgo.Client) error { return f(brokerACLs{client}) })
	}
	options, err := authorizerZooKeeper(c.Args)
	if err != nil {
		return err
	}
	zk, err := zookeeper.New(options)
	if err != nil {
		return err
	}
	defer zk.Close()
	ctx, cancel := context.WithTimeout(c.Context, cli.RequestTimeout)
	defer cancel()
	if err := zk.Start(ctx); err != nil {
		return err
	}
	a, err := authorizer.Open(c.Context, authorizer.Options{
		ZooKeeper: zk, Logger: slog.New(slog.NewTextHandler(c.Err, nil)), CheckSlashes: rejectSlashes,
	})
	if err != nil {
		return err
	}
	return f(zooKeeperACLs{a})
}

// rejectSlashes is the check for support without a broker. ZooKeeper does not show which release a broker runs.
func rejectSlashes(context.Context) error {
	return cli.Terse("Only a broker can add an ACL on a name with a slash, since it checks that all brokers apply it. " +
		"Use --bootstrap-server in place of --authorizer-properties.")
}

// authorizerZooKeeper reads --authorizer-properties and --zk-tls-config-file.
func authorizerZooKeeper(a *cli.Args) (o zookeeper.Options, err error) {
	if class := a.Text("authorizer"); class != "" && !config.BuiltinAuthorizer(class) {
		return o, cli.Terse("--authorizer %s: Java classes cannot be loaded; only Kafka's own authorizers are supported", class)
	}
	props, err := cli.ReadProperties(a.Text("zk-tls-config-file"))
	if err != nil {
		return o, err
	}
	if bad := cli.ApplyPairs(props, a.All("authorizer-properties")); bad != "" {
		return o, cli.Terse("--authorizer-properties takes name=value, not %q.", bad)
	}
	for key, value := range props {
		if plain, ok := strings.CutPrefix(key, "authorizer."); ok {
			props[plain] = value
		}
	}
	connect := cmp.Or(props["zookeeper.url"], props["zookeeper.connect"])
	if connect == "" {
		return o, cli.Terse("--authorizer-properties must include zookeeper.connect=HOST:PORT.")
	}
	return cli.ZooKeeperOptionsFrom(connect, props)
}

type zooKeeperACLs struct{ *authorizer.Authorizer }

func (z zooKeeperACLs) find(_ context.Context, f acl.Filter) ([]acl.Binding, error) {
	return z.Policy().Find(f), nil
}

func (z zooKeeperACLs) create(ctx context.Context, bindings []acl.Binding) error {
	return cmp.Or(z.Create(ctx, bindings)...)
}

func (z zooKeeperACLs) delete(ctx context.Context, filters []acl.Filter) (deleted []acl.Binding, err error) {
	for _, d := range z.Delete(ctx, filters) {
		deleted, err = append(deleted, d.Deleted...), cmp.Or(err, d.Err)
	}
	return deleted, err
}

type brokerACLs struct{ client *kgo.Client }

func (b brokerACLs) find(ctx context.Context, f acl.Filter) ([]acl.Binding, error) {
	return acls.Find(ctx, b.client, f)
}

func (b brokerACLs) create(ctx context.Context, bindings []acl.Binding) error {
	return acls.Create(ctx, b.client, bindings)
}

func (b brokerACLs) delete(ctx context.Context, filters []acl.Filter) ([]acl.Binding, error) {
	return acls.Delete(ctx, b.client, filters)
}
