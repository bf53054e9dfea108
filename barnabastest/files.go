package barnabastest

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
)

func (o *options) loadFiles() (err error) {
	if len(o.files) == 0 {
		return nil
	}
	o.declared, err = spec.Load(spec.Sources{Paths: o.files})
	if err != nil {
		return err
	}
	o.limitReplicas(o.declared.Defaults, minISR)
	for _, team := range o.declared.Teams {
		o.limitReplicas(o.declared.Defaults, config.TeamKey(team.Name, "min.replicas"))
	}
	for i := range o.declared.Topics {
		topic := &o.declared.Topics[i]
		if o.topics[topic.Name] > 0 {
			return fmt.Errorf("WithTopic(%q): the topic is also declared at %s", topic.Name, topic.At)
		}
		topic.Factor = min(topic.Factor, o.brokers)
		o.limitReplicas(topic.Config, minISR)
	}
	if _, isSet := o.properties["schema.registry.listen"]; !isSet && o.declared.UsesRegistry() {
		WithSchemaRegistry()(o)
	}
	return nil
}

const minISR = "min.insync.replicas"

// limitReplicas lowers a property that asks for more replicas than the test has brokers.
func (o *options) limitReplicas(properties spec.Config, key string) {
	if n, _ := strconv.Atoi(properties[key].Value); n > o.brokers {
		properties[key] = spec.Setting{Value: strconv.Itoa(o.brokers), At: properties[key].At}
	}
}

// createDeclared returns when every broker knows of all that it has created.
func (c *Cluster) createDeclared(declared *spec.Spec) {
	c.tb.Helper()
	if declared == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c.check("applying the files", c.controller().CreateMissing(ctx, declared))
	for _, n := range c.nodes {
		c.check("applying the files", n.process.broker.CatchUp(ctx))
	}
	c.await("the declared topics", func(m *metadata.Cache) bool {
		missing := func(topic spec.Topic) bool { return m.Topic(topic.Name) == nil }
		return !slices.ContainsFunc(declared.Topics, missing) && c.settled(m)
	})
}
