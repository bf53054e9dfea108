package topic

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/operation/topics"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/configs"
	"barnabas/internal/tool/rebalance"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// creator creates one topic, or checks it in a dry run. isNew is false if --if-not-exists found the topic.
type creator func(name string) (isNew bool, err error)

func createTopics(c *cli.Call, k *kgo.Client) error {
	spec, err := readSpec(c)
	if err != nil {
		return err
	}

	overrides := map[string]string{}
	for key, value := range spec.Configs {
		overrides[key] = *value
	}
	segments := configs.SegmentWarner{Call: c, Client: k}
	schemas := configs.SchemaWarner{Call: c, Client: k}

	together := validateTogether(c, k, spec)
	return createEach(c, func(name string) (bool, error) {
		spec.Name = name
		err := cmp.Or(topics.Create(c.Context, k, spec, c.DryRun()), together[name])
		if err == nil {
			segments.Check(name, topics.ConfigChange{Set: overrides})
			schemas.Check(name, topics.ConfigChange{Set: overrides})
		}

		switch {
		case err == nil && len(spec.Assignment) > 0:
			rebalance.WarnOfAutomaticMode(c, k)
		case errors.Is(err, kerr.TopicAlreadyExists) && c.Args.Has("if-not-exists"):
			if cli.IsBeingDeleted(err) {
				warnOfDeletion(c, name)
			}
			return false, nil
		case errors.Is(err, kerr.RequestTimedOut):
			if down := c.DownBrokers(k, slices.Concat(spec.Assignment...)...); len(down) > 0 {
				err = cli.Wrapf(err, "The request timed out. Brokers %v are down or do not exist, and a partition appears only once one of its brokers runs.", down)
			}
		}
		return err == nil, err
	})
}

// validateTogether returns the errors of a dry run's topics by name. Each may fit into its team's totals, but not all.
func validateTogether(c *cli.Call, k *kgo.Client, spec topics.Spec) map[string]error {
	names := severalNames(c.Args)
	if !c.DryRun() || names == nil {
		return nil
	}
	specs := slices.Repeat([]topics.Spec{spec}, len(names))
	for i, name := range names {
		specs[i].Name = name
	}

	const validateOnly = true
	errs := topics.CreateTogether(c.Context, k, specs, validateOnly)
	if !slices.Contains(errs, nil) { // each fails alone too, or there are too many partitions for one request
		return nil
	}
	byName := map[string]error{}
	for i, name := range names {
		byName[name] = errs[i]
	}
	return byName
}

// warnOfDeletion is for --if-not-exists, which succeeds for a topic that is marked for deletion, as Kafka's script does.
func warnOfDeletion(c *cli.Call, name string) {
	c.Warnf("topic %s is being deleted, and was not created. Repeat the command when the deletion has finished.", name)
}

// readSpec returns what the options say about a new topic, without its name.
func readSpec(c *cli.Call) (spec topics.Spec, err error) {
	partitions, hasPartitions, err := readCount(c, "partitions")
	if err != nil {
		return spec, err
	}
	replicas, hasReplicas, err := readCount(c, "replication-factor")
	if err != nil {
		return spec, err
	}
	overrides, err := topicConfigs(c)
	if err != nil {
		return spec, err
	}

	warnOfCollision(c)
	switch {
	case hasReplicas && (replicas < 1 || replicas > mostReplicas):
		return spec, errReplicationFactor
	case hasPartitions && partitions < 1:
		return spec, errPartitionCount
	}

	spec = topics.Spec{Partitions: topics.Default, Replicas: topics.Default, Configs: map[string]*string{}}
	for key, value := range overrides {
		spec.Configs[key] = &value
	}
	if hasPartitions {
		spec.Partitions = int32(partitions)
	}
	if hasReplicas {
		spec.Replicas = int16(replicas)
	}
	if c.Args.Has("replica-assignment") {
		spec.Assignment, err = parseAssignment(c.Args.Text("replica-assignment"))
	}
	return spec, err
}

// warnOfCollision is only for Kafka's script, whose standard output has these words. It warns of
// every team's topic, and needlessly, since brokers reject a name that does collide.
func warnOfCollision(c *cli.Call) {
	if !c.Script {
		return
	}
	if cli.Collides(c.Args.Text("topic")) || slices.ContainsFunc(severalNames(c.Args), cli.Collides) {
		c.Printf("WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. To avoid issues it is best to use either, but not both.\n")
	}
}

// createEach creates the topics of the command line, and prints the results.
func createEach(c *cli.Call, create creator) error {
	if names := severalNames(c.Args); names != nil {
		return createSeveral(c, names, create)
	}

	name := c.Args.Text("topic")
	isNew, err := create(name)
	if err != nil {
		return err
	}
	if !isNew {
		return nothingToDo(c)
	}

	printCreated(c, name)
	switch {
	case c.DryRun():
		return c.EndDryRun(nil)
	case c.JSON:
		return c.PrintJSON(map[string]any{"created": name})
	}
	return nil
}

// createSeveral continues after a failure, and reports each one.
func createSeveral(c *cli.Call, names []string, create creator) (err error) {
	created, failed := []string{}, map[string]string{}
	var failure error
	for _, name := range names {
		isNew, err := create(name)
		if _, isUsage := errors.AsType[*cli.UsageError](err); isUsage || err == cli.ErrReported {
			return err // the options are the same for every name
		}
		if err != nil {
			failure = err
			failed[name] = cli.ErrorText(err)
			c.Notef("Creating topic %s failed: %s", name, failed[name])
		} else if isNew {
			created = append(created, name)
			printCreated(c, name)
		}
	}

	document := map[string]any{}
	if failure != nil {
		document["failed"] = failed
		document["error"] = "Creating " + cli.Named("topic", cli.SortedKeys(failed)) + " failed."
	}
	if c.DryRun() {
		err = c.EndDryRun(document)
	} else if c.JSON {
		document["created"] = created
		err = c.PrintJSON(document)
	}

	if err != nil || failure == nil {
		return err
	}
	c.Hint(failure)
	return cli.ErrReported
}

func printCreated(c *cli.Call, name string) {
	if c.DryRun() {
		c.Would("create topic %s", name)
	} else {
		c.Printf("Created topic %s.\n", name)
	}
}

// readConfigs returns the pairs of --config, as they were typed.
func readConfigs(c *cli.Call) (map[string]string, error) {
	typed, err := configs.ParsePairs(c, "topics", c.Args.All("config"))
	if errors.Is(err, configs.ErrNoValue) {
		return nil, &scriptError{err, `requirement failed: Invalid topic config: all configs to be added must be in the format "key=val".`}
	}
	return typed, err
}

// topicConfigs reads --config, and checks it without a broker.
func topicConfigs(c *cli.Call) (map[string]string, error) {
	typed, err := readConfigs(c)
	if err != nil {
		return nil, err
	}
	values, err := configs.ConvertUnits(c, "topics", typed)
	if err != nil {
		return nil, err
	}

	broker, err := config.NewBroker(map[string]string{config.SchemaValidationKey: "true"})
	if err != nil {
		return nil, err
	}
	// Only a broker knows whether it has tiered storage, or validates schemas.
	checked := maps.Clone(values)
	maps.DeleteFunc(checked, func(name, _ string) bool { return strings.HasPrefix(name, "remote.") })
	if err := broker.ValidateTopic(checked); err != nil {
		configs.SuggestTopicKeys(c, values)
		return nil, err
	}
	return values, configs.Caution(c, topics.SuspectUnits(typed))
}

// parseAssignment reads "1:2,2:1": the brokers of each partition.
func parseAssignment(s string) (lists [][]int32, err error) {
	for part := range strings.SplitSeq(s, ",") {
		var list []int32
		for id := range strings.SplitSeq(part, ":") {
			n, err := cli.Atoi(strings.TrimSpace(id))
			if err != nil {
				return nil, &scriptError{cli.Terse("--replica-assignment takes the ids of brokers, as in 1:2,2:3, not %q.", id),
					fmt.Sprintf("For input string: \"%s\"", id)}
			}
			if slices.Contains(list, n) {
				return nil, &scriptError{cli.Terse("--replica-assignment has broker %d twice for partition %d.", n, len(lists)),
					fmt.Sprintf("Partition replica lists may not contain duplicate entries: %d", n)}
			}
			list = append(list, n)
		}

		if len(lists) > 0 && len(list) != len(lists[0]) {
			return nil, &scriptError{cli.Terse("--replica-assignment must give partition %d as many replicas as partition 0.", len(lists)),
				fmt.Sprintf("Partition %d has different replication factor: %v", len(lists), list)}
		}
		lists = append(lists, list)
	}
	return lists, nil
}
