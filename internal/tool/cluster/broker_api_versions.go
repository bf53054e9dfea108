package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// BrokerAPIVersionsCommand is kafka-broker-api-versions (kafka.admin.BrokerApiVersionsCommand).
func BrokerAPIVersionsCommand() *cli.Command {
	return &cli.Command{
		Name: "broker-api-versions", Script: "kafka-broker-api-versions", Short: "List the API versions of each broker",
		Actions: []cli.Action{{
			Details: "The exit status is 1 if a registered broker does not respond. Under the script's name it is 1 only if no " +
				"bootstrap server does, which suits a health check. \"usable\" is the version that the Java client 3.9.1 would use.",
			Examples: []string{"barnabas broker-api-versions"},
			Effect:   cli.Reads,
		}},
		Options:          []cli.Option{cli.Bootstrap, cli.CommandConfig},
		IgnoresArguments: true,
		Run: func(c *cli.Call) error {
			if err := c.Args.Require("bootstrap-server"); err != nil {
				return err
			}
			return c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error { return listAPIVersions(c, admin, k) })
		},
	}
}

type apiRange struct {
	Key  int16  `json:"key"`
	Name string `json:"name"`
	Min  int16  `json:"minVersion"`
	Max  int16  `json:"maxVersion"`
}

func listAPIVersions(c *cli.Call, admin *kadm.Client, k *kgo.Client) error {
	brokers, err := operation.LiveBrokers(c.Context, admin)
	if err != nil {
		return err
	}
	if len(brokers) == 0 {
		return cli.Errorf("The cluster reports no live broker.")
	}

	all, errs := operation.AskAll(brokers, func(b kadm.BrokerDetail) ([]apiRange, error) {
		return apiRanges(c, k.Broker(int(b.NodeID)))
	})

	var silent []string
	var report []map[string]any
	for i, b := range brokers {
		one := map[string]any{"id": b.NodeID, "host": b.Host, "port": b.Port, "rack": b.Rack}
		report = append(report, one)
		c.Printf("%s:%d (id: %d rack: %s) -> ", b.Host, b.Port, b.NodeID, *cmp.Or(b.Rack, new("null")))
		ranges, err := all[i], errs[i]
		if err != nil {
			one["error"] = cli.ErrorText(err)
			c.Printf("ERROR: %s\n", c.Cause(err))
			c.Warnf("broker %d did not respond: %s", b.NodeID, cli.ErrorText(err))
			silent = append(silent, cli.Itoa(b.NodeID))
			continue
		}
		one["apis"] = ranges
		c.Printf("(\n\t%s\n)\n", strings.Join(apiLines(ranges), ",\n\t"))
	}

	if c.JSON {
		err = c.PrintJSON(map[string]any{"brokers": report})
	}
	if err != nil || len(silent) == 0 {
		return err
	}
	return c.Fail(cli.Errorf("The versions of %s are unknown.", cli.Named("broker", silent)))
}

func apiRanges(c *cli.Call, broker *kgo.Broker) (ranges []apiRange, err error) {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "barnabas", cli.Version
	response, err := request.RequestWith(c.Context, broker)
	if err != nil {
		return nil, err
	}
	for _, api := range response.ApiKeys {
		r := apiRange{api.ApiKey, "UNKNOWN", api.MinVersion, api.MaxVersion}
		if r.Key >= 0 && int(r.Key) < len(javaAPIs) {
			r.Name = javaAPIs[r.Key].name
		}
		ranges = append(ranges, r)
	}
	return ranges, kerr.ErrorForCode(response.ErrorCode)
}

func apiLines(ranges []apiRange) (lines []string) {
	byKey := map[int16]string{}
	for key, api := range javaAPIs {
		if api.expected {
			byKey[int16(key)] = fmt.Sprintf("%s(%d): UNSUPPORTED", api.name, key)
		}
	}
	for _, r := range ranges {
		line := fmt.Sprintf("%s(%d): %d", r.Name, r.Key, r.Min)
		if r.Max != r.Min {
			line += fmt.Sprintf(" to %d", r.Max)
		}
		switch {
		case r.Name == "UNKNOWN":
		case javaAPIs[r.Key].latest < r.Min:
			line += " [unusable: node too new]"
		default:
			line += fmt.Sprintf(" [usable: %d]", min(r.Max, javaAPIs[r.Key].latest))
		}
		byKey[r.Key] = line
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		lines = append(lines, byKey[key])
	}
	return lines
}
