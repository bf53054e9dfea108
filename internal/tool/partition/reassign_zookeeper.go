package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/zkadmin"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// bootstrapFromZooKeeper sets --bootstrap-server to the brokers that are registered at --zookeeper.
// Kafka 2.8 writes the plan to a znode instead, which bypasses the brokers' checks and ACLs.
func bootstrapFromZooKeeper(c *cli.Call) error {
	if c.Args.Has(cli.Bootstrap.Name) { // Kafka 2.8 accepts both, which older releases needed for log directories
		fmt.Fprintln(c.Err, "Warning: --zookeeper has no effect beside --bootstrap-server.")
		return nil
	}

	properties, err := cli.ReadProperties(c.Args.Text(cli.CommandConfig.Name))
	if err != nil {
		return err
	}
	protocol := strings.ToUpper(cmp.Or(properties["security.protocol"], "PLAINTEXT"))

	var endpoints []znode.Endpoint
	err = zkadmin.WithSession(c, func(ctx context.Context, zk *zookeeper.Client) (err error) {
		endpoints, err = registeredEndpoints(ctx, zk)
		return err
	})
	if err != nil {
		return err
	}

	// Only some of a broker's listeners may be reachable from here, so the client gets them all.
	var servers []string
	for _, e := range endpoints {
		if e.Protocol == protocol {
			servers = append(servers, net.JoinHostPort(e.Host, cli.Itoa(e.Port)))
		}
	}

	switch {
	case len(endpoints) == 0:
		return cli.Errorf("No broker is registered in ZooKeeper at %s. Check its chroot, and that a broker is running.", c.Args.Text("zookeeper"))
	case len(servers) == 0:
		return cli.Errorf("No broker has a listener for %s. Give --command-config with another security.protocol, such as %s.", protocol, endpoints[0].Protocol)
	}
	c.Args.Set(cli.Bootstrap.Name, strings.Join(servers, ","))
	return nil
}

// registeredEndpoints returns the advertised listeners of all live brokers.
func registeredEndpoints(ctx context.Context, zk *zookeeper.Client) (endpoints []znode.Endpoint, err error) {
	ids, _, err := zk.Children(ctx, znode.BrokerIDs)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return nil, err
	}

	for _, id := range ids {
		data, _, err := zk.Get(ctx, znode.BrokerIDs+"/"+id)
		if errors.Is(err, jute.ErrNoNode) { // the broker has just stopped
			continue
		}
		if err != nil {
			return nil, err
		}
		if broker, err := znode.DecodeBroker(data); err == nil { // any other broker will do
			endpoints = append(endpoints, broker.Endpoints...)
		}
	}
	return endpoints, nil
}
