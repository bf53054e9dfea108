package configs

import (
	"errors"
	"maps"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/operation/configs"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchAroundLongValues reads a configuration that a broker cannot describe at once, because a value is too
// long for a response. Such a value must stay removable, and a change of another key keeps its warnings.
func fetchAroundLongValues(c *cli.Call, client *kgo.Client, e entity, change Change) fetched {
	definitions, source := config.BrokerDefinitions(), kmsg.ConfigSourceDynamicBrokerConfig
	switch {
	case e.kind == "topics":
		definitions, source = config.TopicDefinitions(), kmsg.ConfigSourceDynamicTopicConfig
	case e.kind == "groups":
		definitions, source = config.GroupDefinitions(), kmsg.ConfigSourceGroupConfig
	case e.all:
		source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}

	keys := slices.AppendSeq(slices.Clone(change.remove), maps.Keys(change.set))
	for _, d := range definitions {
		keys = append(keys, d.Name)
	}
	slices.Sort(keys)

	// The keys of a request that fails are halved, until the long ones stand alone. Those get no value.
	var result fetched
	for pending := [][]string{slices.Compact(keys)}; len(pending) > 0; pending = pending[1:] {
		asked := pending[0]
		d := configs.DescribeMany(c.Context, client, []configs.Resource{e.resource()}, configs.Query{Keys: asked, Synonyms: true})[0]
		switch {
		case d.Err == nil:
			result.configs = append(result.configs, configs.ForAdmin(d.Configs)...)
		case !errors.Is(d.Err, kerr.InvalidConfig):
			return fetched{err: d.Err}
		case len(asked) == 1:
			result.configs = append(result.configs, kadm.Config{Key: asked[0], Source: source})
		default:
			pending = append(pending, asked[:len(asked)/2], asked[len(asked)/2:])
		}
	}
	return result
}
