package configs

import (
	"errors"
	"iter"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/operation/configs"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// configurableGroups returns the groups that exist or have configs.
func configurableGroups(c *cli.Call, client *kgo.Client) ([]string, error) {
	listed, err := c.ListGroups(c.Context, client)
	if err != nil {
		return nil, err
	}
	ids := listed.Groups()
	request := kmsg.NewPtrListConfigResourcesRequest()
	request.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}
	if response, err := request.RequestWith(c.Context, client); err == nil && response.Version >= 1 { // older brokers cannot list them
		for _, r := range response.ConfigResources {
			ids = append(ids, r.Name)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// fetched is the whole configuration of a topic, group or broker.
type fetched struct {
	configs []kadm.Config
	err     error
}

// fetchConfigs yields the configuration of each entity, in order. They are all of one kind. It sends
// a request only when the caller needs its result.
func fetchConfigs(c *cli.Call, client *kgo.Client, list []entity) iter.Seq2[entity, fetched] {
	return func(yield func(entity, fetched) bool) {
		for chunk := range slices.Chunk(list, operation.ChunkSize) {
			if _, ok := resourceTypes[chunk[0].kind]; !ok {
				yield(chunk[0], fetched{err: cli.Terse("Barnabas cannot show or change the configs of %s.", chunk[0].kind)})
				return
			}

			for i, d := range describeChunk(c, client, chunk) {
				result := fetched{configs: configs.ForAdmin(d.Configs)}
				if d.Err != nil {
					result = fetched{err: explainAbsence(c, client, chunk[i], d.Err)}
				}
				if !yield(chunk[i], result) {
					return
				}
			}
		}
	}
}

func describeChunk(c *cli.Call, client *kgo.Client, chunk []entity) []configs.Described {
	resources := make([]configs.Resource, len(chunk))
	for i, e := range chunk {
		resources[i] = e.resource()
	}
	if kind := chunk[0].kind; kind == "topics" || kind == "groups" {
		return configs.DescribeMany(c.Context, client, resources, configs.Query{Synonyms: true})
	}

	// Each broker describes itself, and one that is down must not fail the others.
	described, _ := operation.AskAll(resources, func(broker configs.Resource) (configs.Described, error) {
		all, err := configs.Describe(c.Context, client, broker)
		return configs.Described{Configs: all, Err: err}, nil
	})
	return described
}

// explainAbsence replaces the error for a topic that does not exist, or for a broker that is down.
func explainAbsence(c *cli.Call, client *kgo.Client, e entity, err error) error {
	switch {
	case c.Script:
	case errors.Is(err, kerr.UnknownTopicOrPartition) && c.Command.Instead[e.name] != "": // "configs list" names a topic
		return cli.Errorf("Topic '%s' does not exist. %s", e.name, c.Command.Instead[e.name])
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		existing, _ := kadm.NewClient(client).ListTopicsWithInternal(c.Context) // only for the suggestion
		return cli.Wrapf(err, "Topic '%s' does not exist.%s", e.name, cli.DidYouMean(e.name, existing.Names()))
	case (e.kind == "brokers" || e.kind == "broker-loggers") && !e.all:
		id, _ := cli.Atoi(e.name) // checkEntity has parsed it
		if c.IsDown(client, id) {
			return cli.Terse("broker %d is down or does not exist; its configuration can be read and changed only while it runs", id)
		}
	}
	return err
}

func (e entity) resource() configs.Resource {
	name := e.name
	if id, err := cli.Atoi(name); err == nil && e.kind == "brokers" {
		name = cli.Itoa(id) // 01 is broker 1
	}
	return configs.Resource{Type: resourceTypes[e.kind], Name: name}
}
