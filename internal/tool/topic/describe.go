package topic

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/operation/topics"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// uuid writes an id as Kafka's Uuid does.
func uuid(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// topicReport is the --describe output for a topic.
type topicReport struct {
	Name       string            `json:"name"`
	ID         string            `json:"topicId,omitempty"`
	Count      int               `json:"partitionCount"`
	Replicas   int               `json:"replicationFactor"`
	Configs    map[string]string `json:"configs"`
	Partitions []partitionReport `json:"partitions,omitempty"`

	order   []string // of configs
	showTop bool
}

type partitionReport struct {
	Partition int32   `json:"partition"`
	Leader    *int32  `json:"leader"`
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
	Offline   []int32 `json:"offline,omitempty"`
	Adding    []int32 `json:"addingReplicas,omitempty"`
	Removing  []int32 `json:"removingReplicas,omitempty"`

	ELR          []int32 `json:"elr,omitempty"`
	LastKnownELR []int32 `json:"lastKnownElr,omitempty"`
}

// describeTopics prints the selected topics and their partitions. If one of several named topics is
// missing, or configs cannot be read, it prints what it has before it reports the failure.
func describeTopics(c *cli.Call, admin *kadm.Client, k *kgo.Client) error {
	a := c.Args
	var names []string
	var all kadm.TopicDetails
	var absence, err error
	switch {
	case a.Has("topic-id"):
		names, all, err = topicOfID(c, admin)
	case severalNames(a) != nil:
		if all, err = admin.ListTopicsWithInternal(c.Context); err == nil {
			names, absence, err = selectSeveral(c, all)
		}
	default:
		names, all, err = topicsNamed(c, admin)
	}
	if err != nil {
		return err
	}

	described, err := topics.Describe(c.Context, k, all, names)
	if err != nil {
		return err
	}

	brokers, err := operation.LiveBrokers(c.Context, admin)
	if err != nil {
		return err
	}
	live := map[int32]bool{}
	for _, b := range brokers {
		live[b.NodeID] = true
	}

	reports := []topicReport{}
	for _, t := range described {
		if r, ok := reportTopic(c, t, live); ok {
			reports = append(reports, r)
		}
	}
	addEligible(c.Context, k, reports)

	if c.JSON {
		err = c.PrintJSON(map[string]any{"topics": reports})
	} else {
		for _, r := range reports {
			r.print(c)
		}
	}
	return cmp.Or(err, c.Fail(errors.Join(absence, configsFailure(c, described))))
}

// configsFailure names the topics whose configs could not be read, and fails unless they are absent.
func configsFailure(c *cli.Call, described []topics.Description) (failure error) {
	for _, t := range described {
		if t.ConfigsErr == nil {
			continue
		}
		c.Warnf("the configs of topic %s are not shown: %s", t.Name, cli.ErrorText(t.ConfigsErr))
		// A topic that has just been deleted or created is unknown to some brokers.
		if !errors.Is(t.ConfigsErr, kerr.UnknownTopicOrPartition) {
			failure = cli.Wrapf(t.ConfigsErr, "The result is incomplete without those configs.")
		}
	}
	return failure
}

func topicOfID(c *cli.Call, admin *kadm.Client) ([]string, kadm.TopicDetails, error) {
	want := c.Args.Text("topic-id")
	all, err := admin.ListTopicsWithInternal(c.Context)
	if err != nil {
		return nil, nil, err
	}
	for _, t := range all {
		if uuid(t.ID) == want {
			return []string{t.Topic}, all, nil
		}
	}
	if c.Args.Has("if-exists") {
		return nil, all, nil
	}
	return nil, nil, cli.Wrapf(kerr.UnknownTopicOrPartition, "TopicId '%s' does not exist as expected", want)
}

// reportTopic builds the report of a topic and reports whether there is anything to print. With
// partition filters, the report has the partitions that match any of them, and no summary line.
// With --topics-with-overrides it has no partitions. live holds the ids of the live brokers.
func reportTopic(c *cli.Call, t topics.Description, live map[int32]bool) (topicReport, bool) {
	a := c.Args
	r := topicReport{Name: t.Name, Count: len(t.Partitions), Configs: map[string]string{}}
	if t.ID != [16]byte{} {
		r.ID = uuid(t.ID)
	}
	for _, e := range t.Configs {
		if e.Source != kmsg.ConfigSourceDefaultConfig && e.Source != kmsg.ConfigSourceUnknown {
			r.Configs[e.Key] = e.MaybeValue()
			r.order = append(r.order, e.Key)
		}
	}
	cli.HashOrder(r.order, len(t.Configs))

	report := a.Count(partitionFilters...) > 0
	r.showTop = !report
	if a.Has("topics-with-overrides") && len(r.Configs) == 0 {
		return r, false
	}

	for i, p := range t.Partitions {
		one := partitionReport{Partition: p.ID, Replicas: p.Replicas, ISR: p.ISR, Offline: p.Offline, Adding: p.Adding, Removing: p.Removing}
		if p.Leader >= 0 {
			one.Leader = &p.Leader
		}
		if i == 0 {
			r.Replicas = p.ReplicationFactor()
		}

		show := !report ||
			a.Has("under-replicated-partitions") && p.UnderReplicated() ||
			a.Has("under-min-isr-partitions") && p.UnderMinISR(t.MinISR()) ||
			a.Has("at-min-isr-partitions") && len(p.ISR) == t.MinISR() ||
			a.Has("unavailable-partitions") && (one.Leader == nil || !live[p.Leader])
		if show && !a.Has("topics-with-overrides") {
			r.Partitions = append(r.Partitions, one)
		}
	}
	return r, r.showTop || len(r.Partitions) > 0
}

func (r topicReport) print(c *cli.Call) {
	if r.showTop {
		var configs []string
		for _, k := range r.order {
			configs = append(configs, k+"="+r.Configs[k])
		}
		fmt.Fprintf(c.Out, "Topic: %s", r.Name)
		if r.ID != "" {
			fmt.Fprintf(c.Out, "\tTopicId: %s", r.ID)
		}
		fmt.Fprintf(c.Out, "\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n", r.Count, r.Replicas, strings.Join(configs, ","))
	}

	for _, p := range r.Partitions {
		leader := "none"
		if p.Leader != nil {
			leader = cli.Itoa(*p.Leader)
		}
		fmt.Fprintf(c.Out, "\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s", r.Name, p.Partition, leader, cli.JoinInts(p.Replicas, ","), cli.JoinInts(p.ISR, ","))
		if len(p.Adding)+len(p.Removing) > 0 {
			slices.Sort(p.Adding)
			fmt.Fprintf(c.Out, "\tAdding Replicas: %s\tRemoving Replicas: %s", cli.JoinInts(p.Adding, ","), cli.JoinInts(p.Removing, ","))
		}
		// Without any, scripts expect N/A, which Kafka prints for a ZooKeeper cluster.
		if len(p.ELR)+len(p.LastKnownELR) > 0 {
			fmt.Fprintf(c.Out, "\tElr: %s\tLastKnownElr: %s", cli.JoinInts(p.ELR, ","), cli.JoinInts(p.LastKnownELR, ","))
		} else if !c.Args.Has("zookeeper") { // Kafka 2.8 did not print them
			fmt.Fprint(c.Out, "\tElr: N/A\tLastKnownElr: N/A")
		}
		fmt.Fprintln(c.Out)
	}
}
