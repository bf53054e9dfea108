package admin

import (
	"context"
	"slices"
	"strings"

	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ClusterCommand is kafka-cluster (org.apache.kafka.tools.ClusterTool).
func ClusterCommand() *cli.Command {
	return &cli.Command{
		Name: "cluster", Script: "kafka-cluster", Short: "Print the cluster id",
		Purpose: "The Kafka cluster tool.",
		Long:    "cluster-id prints the cluster's id. unregister removes a broker's registration from a KRaft cluster; on ZooKeeper a registration ends with the broker's session.",
		Example: []string{"barnabas cluster cluster-id --bootstrap-server localhost:9092"},
		Options: []cli.Option{
			{Name: "bootstrap-server", Short: "b", Arg: "String: host:port", Required: true, Text: "The Kafka server to connect to."},
			{Name: "bootstrap-controller", Short: "C", Arg: "String: host:port", Text: "Rejected: KRaft controllers are not supported."},
			{Name: "config", Short: "c", Arg: "String: config file", Text: "Client properties file."},
			{Name: "id", Short: "i", Arg: "Integer: broker id", Text: "The broker to unregister."},
		},
		Words: func(context.Context, *cli.Command, []string) []string { return []string{"cluster-id", "unregister"} },
		Run:   runCluster,
	}
}

func runCluster(c *cli.Call) error {
	a := c.Args
	action := strings.Join(a.Rest, " ")
	id, hasID, err := a.Integer("id", 32)
	switch {
	case err != nil:
		return err
	case action != "cluster-id" && action != "unregister":
		return cli.Usage("invalid choice: '%s' (choose from 'cluster-id', 'unregister')", action)
	case a.Has("bootstrap-controller"):
		return cli.Usage("--bootstrap-controller is not supported; use --bootstrap-server")
	case !a.Has("bootstrap-server"):
		return cli.Usage("argument --bootstrap-server/-b is required")
	case hasID != (action == "unregister"):
		return cli.Usage("argument --id/-i is required for unregister, and not allowed otherwise")
	}
	a.Set("command-config", a.All("config")...)
	return c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error {
		cluster, err := admin.BrokerMetadata(c.Context)
		switch {
		case err != nil:
			return err
		case hasID:
			return unregisterBroker(c, k, cluster.Controller, int32(id))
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

func unregisterBroker(c *cli.Call, k *kgo.Client, controller, id int32) error {
	request := &kmsg.UnregisterBrokerRequest{BrokerID: id}
	ranges, err := apiRanges(c, k.Broker(int(controller)))
	if err != nil {
		return err
	}
	supported := slices.ContainsFunc(ranges, func(r apiRange) bool { return r.Key == request.Key() })
	if supported {
		response, err := request.RequestWith(c.Context, k)
		if err == nil {
			err = cli.ResponseError(response.ErrorCode, response.ErrorMessage)
		}
		if err != nil {
			return err
		}
		c.Printf("Broker %d is no longer registered.\n", id)
	} else {
		c.Printf("The target cluster does not support the broker unregistration API.\n")
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"broker": id, "unregistered": supported})
	}
	return nil
}
