package cluster

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ClusterCommand is kafka-cluster (org.apache.kafka.tools.ClusterTool).
func ClusterCommand() *cli.Command {
	return &cli.Command{
		Name: "cluster", Script: "kafka-cluster", Short: "Print the cluster id or the brokers' endpoints",
		Purpose: "The Kafka cluster tool.",
		Long: "cluster-id prints the cluster's id. list-endpoints and api-versions list the live brokers, as in Kafka 4.4. " +
			"unregister removes a broker's registration from a KRaft cluster; on ZooKeeper a registration ends with the broker's session.",
		Example: []string{"barnabas cluster cluster-id --bootstrap-server localhost:9092"},
		Options: []cli.Option{
			{Name: "bootstrap-server", Short: "b", Arg: "String: host:port", Required: true, Text: "The Kafka server to connect to."},
			{Name: "bootstrap-controller", Short: "C", Arg: "String: host:port", Text: "Rejected: KRaft controllers are not supported."},
			{Name: "config", Short: "c", Arg: "String: config file", Text: "Client properties file."},
			cli.CommandConfig,
			{Name: "include-fenced-brokers", Text: "Also list the brokers that are down and still have replicas."},
			{Name: "id", Short: "i", Arg: "Integer: broker id", Text: "The broker to unregister."},
		},
		Words: func(context.Context, *cli.Command, []string) []string { return clusterActions },
		Run:   runCluster,
	}
}

var clusterActions = []string{"cluster-id", "unregister", "list-endpoints", "api-versions"}

func runCluster(c *cli.Call) error {
	a := c.Args
	action := strings.Join(a.Rest, " ")
	id, hasID, err := a.Integer("id", 32)
	switch {
	case err != nil:
		return err
	case !slices.Contains(clusterActions, action):
		return cli.Usage("invalid choice: '%s' (choose from '%s')", action, strings.Join(clusterActions, "', '"))
	case a.Has("bootstrap-controller"):
		return cli.Usage("--bootstrap-controller is not supported; use --bootstrap-server")
	case !a.Has("bootstrap-server"):
		return cli.Usage("argument --bootstrap-server/-b is required")
	case hasID != (action == "unregister"):
		return cli.Usage("argument --id/-i is required for unregister, and not allowed otherwise")
	case a.Has("config") && a.Has("command-config"):
		return cli.Usage("--config and --command-config cannot be specified together.")
	case a.Has("config"):
		a.Set("command-config", a.All("config")...)
	}
	return c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error {
		cluster, err := admin.BrokerMetadata(c.Context)
		switch {
		case err != nil:
			return err
		case hasID:
			return unregisterBroker(c, k, cluster, int32(id))
		case action == "list-endpoints":
			return listEndpoints(c, k, cluster.Brokers)
		case action == "api-versions":
			return listAPIVersions(c, admin, k)
		case c.JSON:
			return c.PrintJSON(map[string]string{"clusterId": cluster.Cluster})
		case cluster.Cluster == "":
			c.Printf("No cluster ID found. The Kafka version is probably too old.\n")
		default:
			c.Printf("Cluster ID: %s\n", cluster.Cluster)
		}
		return nil
	})
}

// fencedBrokers returns the brokers that are down. Kafka before 4.0 reports none.
func fencedBrokers(c *cli.Call, k *kgo.Client) (fenced kadm.BrokerDetails, err error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	r, err := request.RequestWith(c.Context, k)
	if err != nil {
		return nil, err
	}
	for _, b := range r.Brokers {
		if b.IsFenced {
			fenced = append(fenced, kadm.BrokerDetail{NodeID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack})
		}
	}
	return fenced, operation.ResponseError(r.ErrorCode, r.ErrorMessage)
}

func listEndpoints(c *cli.Call, k *kgo.Client, brokers kadm.BrokerDetails) error {
	if len(brokers) == 0 {
		return cli.Errorf("The cluster reports no live broker.")
	}
	states := slices.Repeat([]string{"unfenced"}, len(brokers))
	if c.Args.Has("include-fenced-brokers") {
		fenced, err := fencedBrokers(c, k)
		if err != nil {
			return err
		}
		brokers, states = append(brokers, fenced...), append(states, slices.Repeat([]string{"fenced"}, len(fenced))...)
	}
	var report []map[string]any
	hostWidth, rackWidth := 0, 0
	for i, b := range brokers {
		report = append(report, map[string]any{"id": b.NodeID, "host": b.Host, "port": b.Port, "rack": b.Rack})
		if states[i] == "fenced" {
			report[i]["fenced"] = true
		}
		hostWidth = max(hostWidth, len(b.Host))
		if b.Rack != nil {
			rackWidth = max(rackWidth, len(*b.Rack))
		}
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"brokers": report})
	}
	row := func(id any, host string, port any, rack, state, kind string) {
		c.Printf("%-10v %-*s %-10v %-*s %-10s %-15s\n", id, hostWidth, host, port, cmp.Or(rackWidth, 10), rack, state, kind)
	}
	row("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")
	for i, b := range brokers {
		row(b.NodeID, b.Host, b.Port, *cmp.Or(b.Rack, new("null")), states[i], "broker")
	}
	return nil
}

func unregisterBroker(c *cli.Call, k *kgo.Client, cluster kadm.Metadata, id int32) error {
	request := &kmsg.UnregisterBrokerRequest{BrokerID: id}
	ranges, err := apiRanges(c, k.Broker(int(cluster.Controller)))
	if err != nil {
		return err
	}
	supported := slices.ContainsFunc(ranges, func(r apiRange) bool { return r.Key == request.Key() })
	if supported {
		response, err := request.RequestWith(c.Context, k)
		if err == nil {
			err = operation.ResponseError(response.ErrorCode, response.ErrorMessage)
		}
		if err != nil {
			return err
		}
		c.Printf("Broker %d is no longer registered.\n", id)
	} else {
		c.Printf("The target cluster does not support the broker unregistration API.\n")
	}
	if c.JSON {
		err = c.PrintJSON(map[string]any{"broker": id, "unregistered": supported})
	}
	if err == nil && !supported && slices.Contains(cluster.Brokers.NodeIDs(), id) {
		return c.Fail(cli.Errorf("Broker %d is still registered. Its registration ends when it stops.", id))
	}
	return err
}
