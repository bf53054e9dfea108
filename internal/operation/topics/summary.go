package topics

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"

	"barnabas/internal/operation/configs"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const remoteStorage = "remote.storage.enable"

// Summary is a topic in a list of many. What is denied or unavailable is nil, or empty.
type Summary struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	// Replicas is the lowest replication factor of its partitions.
	Replicas       int    `json:"replicas"`
	CleanupPolicy  string `json:"cleanupPolicy,omitempty"`
	RetentionMs    *int64 `json:"retentionMs"`
	RetentionBytes *int64 `json:"retentionBytes"`
	// Size is that of one copy: the bytes of the leaders' logs, in both tiers.
	Size *int64 `json:"sizeBytes"`
}

// Summarize returns a summary of each named topic of a listing. It sends a few requests to each
// broker, and one for each chunk of topics.
func Summarize(ctx context.Context, k *kgo.Client, listed kadm.TopicDetails, names []string) []Summary {
	summaries := []Summary{}
	if len(names) == 0 {
		return summaries
	}

	// Each lookup has the whole of the caller's time, so that a broker that hangs blanks only its column.
	var configs map[string]map[string]string
	var moving Reassignments
	var lookups sync.WaitGroup
	lookups.Go(func() {
		configs = KnownConfigs(ctx, k, names, cleanupPolicy, retentionMs, retentionBytes, remoteStorage)
	})
	lookups.Go(func() { moving, _ = ListReassignments(ctx, k, ReassignmentQuery{}) }) // a user who may not list them sees none
	sizes := leaderSizes(ctx, k, listed, names)
	lookups.Wait()

	for _, name := range names {
		s := Summary{
			Name:           name,
			Partitions:     len(listed[name].Partitions),
			CleanupPolicy:  configs[name][cleanupPolicy],
			RetentionMs:    parseNumber(configs[name][retentionMs]),
			RetentionBytes: parseNumber(configs[name][retentionBytes]),
			Size:           sumSizes(listed[name], sizes, configs[name][remoteStorage] == "true"),
		}
		for i, p := range NewDescription(listed[name], moving).Partitions {
			if i == 0 || p.ReplicationFactor() < s.Replicas {
				s.Replicas = p.ReplicationFactor()
			}
		}
		summaries = append(summaries, s)
	}
	return summaries
}

func parseNumber(text string) *int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return nil
	}
	return &n
}

// KnownConfigs returns some configs, or all, by topic and key. It omits the topics whose configs it cannot read.
func KnownConfigs(ctx context.Context, k kmsg.Requestor, names []string, keys ...string) map[string]map[string]string {
	found := map[string]map[string]string{}
	for i, d := range configs.DescribeMany(ctx, k, configs.Topics(names...), configs.Query{Keys: keys}) {
		if d.Err == nil {
			found[names[i]] = d.Values()
		}
	}
	return found
}

// topicsPerCommand keeps a request within command.MaxRequest, even with the longest names.
const topicsPerCommand = 2000

// InsiderSizes is for a caller that may not describe the log directories. It returns the sizes of one
// broker's replicas in those topics of which the caller is an insider, as far as the broker responds.
func InsiderSizes(ctx context.Context, broker kmsg.Requestor, topics []string) (all []adminreq.TieredSize) {
	for names := range slices.Chunk(topics, topicsPerCommand) {
		var sizes []adminreq.TieredSize
		if command.Call(ctx, broker.Request, adminreq.SizesCommand, names, &sizes) != nil {
			break
		}
		all = append(all, sizes...)
	}
	return all
}

// logSize is the size of a leader's log.
type logSize struct {
	bytes     int64 // negative if it is unknown
	bothTiers bool
}

// sumSizes returns nil unless the size of every partition is known.
func sumSizes(t kadm.TopicDetail, sizes map[wire.TopicPartition]logSize, isTiered bool) *int64 {
	if len(t.Partitions) == 0 {
		return nil
	}

	var sum int64
	for p := range t.Partitions {
		size, reported := sizes[wire.TopicPartition{Topic: t.Topic, Partition: p}]
		if !reported || size.bytes < 0 || isTiered && !size.bothTiers {
			return nil
		}
		sum += size.bytes
	}
	return &sum
}

// leaderSizes asks all leaders in parallel, and omits the partitions of those that fail.
func leaderSizes(ctx context.Context, k *kgo.Client, listed kadm.TopicDetails, names []string) map[wire.TopicPartition]logSize {
	byLeader := map[int32]kadm.TopicsSet{}
	for _, name := range names {
		for _, p := range listed[name].Partitions {
			if p.Leader >= 0 {
				led := byLeader[p.Leader]
				led.Add(name, p.Partition)
				byLeader[p.Leader] = led
			}
		}
	}

	responses := make(chan map[wire.TopicPartition]logSize, len(byLeader))
	for leader, led := range byLeader {
		go func() { responses <- askForSizes(ctx, k, leader, led) }()
	}
	sizes := map[wire.TopicPartition]logSize{}
	for range byLeader {
		maps.Copy(sizes, <-responses)
	}
	return sizes
}

func askForSizes(ctx context.Context, k *kgo.Client, leader int32, led kadm.TopicsSet) map[wire.TopicPartition]logSize {
	dirs, err := kadm.NewClient(k).DescribeBrokerLogDirs(ctx, leader, led)
	sizes := map[wire.TopicPartition]logSize{}
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		for _, size := range InsiderSizes(ctx, k.Broker(int(leader)), led.Topics()) {
			if led.Lookup(size.Topic, size.Partition) {
				sizes[wire.TopicPartition{Topic: size.Topic, Partition: size.Partition}] = logSize{size.Bytes, true}
			}
		}
	}
	if err != nil {
		return sizes
	}

	dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
		if !p.IsFuture && led.Lookup(p.Topic, p.Partition) {
			sizes[wire.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = logSize{bytes: p.Size}
		}
	})

	// Log directories have only the local part of a tiered log. Kafka lacks this command.
	for names := range slices.Chunk(led.Topics(), topicsPerCommand) {
		var tiered []adminreq.TieredSize
		if command.Call(ctx, k.Broker(int(leader)).Request, adminreq.TieredSizesCommand, names, &tiered) != nil {
			break
		}
		for _, size := range tiered {
			if led.Lookup(size.Topic, size.Partition) {
				sizes[wire.TopicPartition{Topic: size.Topic, Partition: size.Partition}] = logSize{size.Bytes, true}
			}
		}
	}
	return sizes
}
