package cluster

import (
	"cmp"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ClusterCommand is kafka-cluster (org.apache.kafka.tools.ClusterTool).
func ClusterCommand() *cli.Command {
	const overview = `"barnabas status" shows the brokers and the cluster's health, and "barnabas cluster id" its id.`
	bootstrap := cli.Bootstrap
	bootstrap.Short = "b"

	return &cli.Command{
		Name: "cluster", Script: "kafka-cluster", Short: "Print the cluster id or the brokers' endpoints",
		Long: "list-endpoints and api-versions print what they do in Kafka 4.4.",
		Actions: []cli.Action{{
			Word: "cluster-id", Aliases: []string{"id"}, Summary: "Print the cluster's id.",
			Rare:     []string{"config", "bootstrap-controller"},
			Examples: []string{"barnabas cluster id"},
			Effect:   cli.Reads,
		}, {
			Word: "list-endpoints", Aliases: []string{"list", "ls"}, Summary: "List the live brokers with their addresses and racks.",
			Options:  []string{"include-fenced-brokers"},
			Rare:     []string{"config"},
			Examples: []string{"barnabas cluster list-endpoints"},
			Effect:   cli.Reads,
		}, {
			Word: "api-versions", Summary: "List the API versions of each live broker.",
			Rare:     []string{"config"},
			Examples: []string{"barnabas cluster api-versions"},
			Effect:   cli.Reads,
		}, {
			Word: "unregister", Summary: "Remove the registration of a stopped broker.",
			Details: "It exists for runbooks that were written for KRaft. In Barnabas a registration ends with the broker's session, " +
				"so this changes nothing, and fails for a live broker.",
			Options:  []string{"id"},
			Rare:     []string{"config"},
			Examples: []string{"barnabas cluster unregister --id 7 --profile prod"},
		}},
		Options: []cli.Option{
			bootstrap, cli.CommandConfig,
			{Name: "bootstrap-controller", Short: "C", Arg: "host:port", Text: "It is rejected, because this command connects only to brokers."},
			{Name: "config", Short: "c", Arg: "file", Text: "The same as --command-config."},
			{Name: "include-fenced-brokers", Text: "Also list the brokers that are down and still have replicas."},
			{Name: "id", Short: "i", Arg: "id", Text: "The broker to unregister."},
		},
		Instead: map[string]string{"info": overview, "describe": overview, "metadata": overview, "status": overview, "health": overview},
		Run:     runCluster,
	}
}

// runCluster prints the cluster's id, endpoints or API versions, or unregisters a broker. --config
// is another name for --command-config.
func runCluster(c *cli.Call) error {
	a := c.Args
	action, err := c.WordAction()
	if err != nil {
		return err
	}
	if a.Has("bootstrap-controller") {
		return cli.Terse("--bootstrap-controller is not supported; use --bootstrap-server.")
	}
	if err := cmp.Or(a.Require("bootstrap-server"), a.Exclude("config", "command-config")); err != nil {
		return err
	}

	id, hasID, err := a.Integer("id", 32)
	switch {
	case err != nil:
		return err
	case hasID && action.Word != "unregister":
		return cli.Usage("--id is only for unregister.")
	case !hasID && action.Word == "unregister":
		return a.Require("id")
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
		case action.Word == "list-endpoints":
			return listEndpoints(c, k, cluster.Brokers)
		case action.Word == "api-versions":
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
