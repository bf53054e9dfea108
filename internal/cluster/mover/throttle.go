package mover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

// DefaultThrottle is the default rate of moves, in bytes per second and broker.
const DefaultThrottle = 32 << 20

// A rate is set as a cluster default, so that a broker's own rate takes precedence and a
// dead broker keeps none. The same request sets a marker, whose name has the rate because
// Kafka hides the values of unknown keys. A rate is ours while it equals its marker's.
// Brokers apply such a rate only to the backlog of a move; see config.Broker.ThrottleIsMarked.
const markerPrefix = config.ThrottleMarkerPrefix

const (
	leaderRateKey   = "leader.replication.throttled.rate"
	followerRateKey = "follower.replication.throttled.rate"
	dirRateKey      = "replica.alter.log.dirs.io.max.bytes.per.second"
)

var rateKeys = []string{leaderRateKey, followerRateKey, dirRateKey}

func marker(key, rate string) string { return config.ThrottleMarker(key, rate) }

// A topic cannot have unknown keys, so our entries in its lists lie between two entries
// for a partition that cannot exist.
const listBegin, listEnd = "2147483647:0", "2147483647:1"

var listKeys = []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"}

// listsAtOnce is how many topics' lists are written concurrently. In series, the round trips for
// mostSmallCopies topics would outlast a step if ZooKeeper is far away.
const listsAtOnce = 16

// splitList separates the operator's entries from ours.
func splitList(value string) (theirs, ours []string) {
	inside := false
	for entry := range strings.SplitSeq(value, ",") {
		switch entry = strings.TrimSpace(entry); {
		case entry == "":
		case entry == listBegin || entry == listEnd:
			inside = entry == listBegin
		case inside:
			ours = append(ours, entry)
		default:
			theirs = append(theirs, entry)
		}
	}
	return theirs, ours
}

// joinList returns a list with our entries replaced.
func joinList(value string, ours []string) string {
	entries, _ := splitList(value)
	if len(ours) > 0 && !slices.Contains(entries, "*") {
		entries = slices.Concat(entries, []string{listBegin}, ours, []string{listEnd})
	}
	return strings.Join(entries, ",")
}

// lists are our entries for one topic, in the order of listKeys.
type lists [2][]string

func (l lists) equal(o lists) bool { return slices.Equal(l[0], o[0]) && slices.Equal(l[1], o[1]) }

// throttles is what a Mover may have set.
type throttles struct {
	backend Backend
	topics  map[string]lists
	rate    int64             // in effect; 0 for none, -1 if unknown
	written map[string]string // rates by key; a broker may describe them late

	operatorBytes map[string]int // by topic: the length of the operator's entries in its longer list, when last read
}

// load finds the throttles of a predecessor, and returns the partitions that they name.
func (t *throttles) load(ctx context.Context, c *balance.Cluster) (map[wire.TopicPartition]bool, error) {
	var resources []Resource
	for i, p := range c.Partitions {
		if i == 0 || c.Partitions[i-1].Topic != p.Topic {
			resources = append(resources, TopicResource(p.Topic))
		}
	}
	configs, err := t.backend.Configs(ctx, resources, listKeys)
	if err != nil {
		return nil, err
	}

	t.topics, t.written = map[string]lists{}, map[string]string{}
	t.operatorBytes = map[string]int{}
	named := map[wire.TopicPartition]bool{}
	for r, props := range configs {
		t.noteOperatorLists(r.Name, props)
		var l lists
		for i, key := range listKeys {
			_, l[i] = splitList(props[key])
			for _, entry := range l[i] {
				partition, _, _ := strings.Cut(entry, ":")
				if n, err := strconv.ParseInt(partition, 10, 32); err == nil {
					named[wire.TopicPartition{Topic: r.Name, Partition: int32(n)}] = true
				}
			}
		}
		if !l.equal(lists{}) {
			t.topics[r.Name] = l
		}
	}

	if configs, err = t.backend.Configs(ctx, []Resource{clusterDefault}, nil); err != nil {
		return nil, err
	}
	for key := range configs[clusterDefault] {
		if strings.HasPrefix(key, markerPrefix) {
			t.rate = -1
		}
	}
	return named, nil
}

// rates are the throttles of the two ends of a copy, in bytes per second. 0 is no throttle.
type rates struct{ leader, follower int64 }

// defaultRates returns the throttles of brokers that have none of their own. They can differ from the
// requested one, because the operator's rates take precedence (invariant 3).
func (t *throttles) defaultRates(ctx context.Context, requested int64) (rates, error) {
	configs, err := t.backend.Configs(ctx, []Resource{clusterDefault}, nil)
	if err != nil {
		return rates{}, err
	}

	props := configs[clusterDefault]
	effective := func(key string, present int64) int64 {
		if _, isOurs := props[marker(key, props[key])]; isOurs || present == 0 {
			return requested
		}
		return present
	}

	leader, follower := replicationRates(props)
	return rates{effective(leaderRateKey, leader), effective(followerRateKey, follower)}, nil
}

// replicationRates returns the leader's and the follower's rate. One that is unset or hidden parses as 0.
func replicationRates(props map[string]string) (leader, follower int64) {
	leader, _ = strconv.ParseInt(props[leaderRateKey], 10, 64)
	follower, _ = strconv.ParseInt(props[followerRateKey], 10, 64)
	return leader, follower
}

// lowerRate takes 0 for no limit.
func lowerRate(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// setRate sets the rates that the operator has not set. 0 removes ours.
func (t *throttles) setRate(ctx context.Context, rate int64) error {
	if rate == t.rate {
		return nil
	}
	configs, err := t.backend.Configs(ctx, []Resource{clusterDefault}, nil)
	if err != nil {
		return err
	}

	props, changes, text := configs[clusterDefault], map[string]string{}, strconv.FormatInt(rate, 10)
	for _, key := range rateKeys {
		value, set := props[key]
		ours := !set
		for name := range props {
			if owned, ok := strings.CutPrefix(name, marker(key, "")); ok {
				changes[name], ours = "", ours || value == owned || value == ""
			}
		}
		if old, ok := t.written[key]; ok {
			changes[marker(key, old)] = ""
		}
		if ours && rate == 0 {
			changes[key] = ""
		} else if ours {
			changes[key], changes[marker(key, text)], t.written[key] = text, "true", text
		}
	}

	// A write that fails may still have taken effect. The rate is unknown until it succeeds, so that the next call
	// does not skip its own.
	t.rate = -1
	if len(changes) > 0 {
		if err := t.backend.SetConfig(ctx, clusterDefault, changes); err != nil {
			return err
		}
	}
	t.rate = rate
	return nil
}

// setLists makes our entries name exactly the replicas of moves, which are ordered. A
// leader's throttle would also slow an original replica that has to catch up, so meanwhile
// only the new replicas throttle themselves.
func (t *throttles) setLists(ctx context.Context, c *balance.Cluster, moves []balance.Move) error {
	want := map[string]lists{}
	for _, m := range moves {
		l, adding := want[m.Topic], balance.Without(m.To, m.From)
		if len(adding) == 0 {
			continue
		}
		senders := m.From
		if slices.ContainsFunc(balance.Without(m.From, c.Partition(m.TopicPartition()).ISR), c.Alive) {
			senders = nil
		}
		for i, brokers := range [][]int32{senders, adding} {
			for _, id := range brokers {
				l[i] = append(l[i], listEntry(m.Partition, id))
			}
		}
		want[m.Topic] = l
	}

	all := maps.Clone(t.topics)
	maps.Copy(all, want)
	changed := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(topic string) bool { return want[topic].equal(t.topics[topic]) })

	for topics := range slices.Chunk(changed, listsAtOnce) {
		read, errs := make([]map[string]string, len(topics)), make([]error, len(topics))
		var writing sync.WaitGroup
		for i, topic := range topics {
			writing.Go(func() { read[i], errs[i] = t.writeLists(ctx, topic, want[topic]) })
		}
		writing.Wait()

		for i, topic := range topics {
			if read[i] != nil {
				t.noteOperatorLists(topic, read[i])
			}
			switch {
			case errs[i] != nil: // the write may still have taken effect, so the lists are unknown
				t.topics[topic] = lists{{listBegin}}
			case want[topic].equal(lists{}):
				delete(t.topics, topic)
			default:
				t.topics[topic] = want[topic]
			}
		}
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

// writeLists replaces our entries in the lists of a topic, and returns the lists that it has read. It is safe for concurrent use.
func (t *throttles) writeLists(ctx context.Context, topic string, ours lists) (read map[string]string, err error) {
	r := TopicResource(topic)
	configs, err := t.backend.Configs(ctx, []Resource{r}, listKeys)
	if err != nil {
		return nil, err
	}

	read = configs[r]
	changes := map[string]string{}
	for i, key := range listKeys {
		if read[key] == unreadableList && len(ours[i]) == 0 {
			return read, nil // a write would drop the operator's entries (invariant 3)
		}

		// The operator's entries have grown since the moves were admitted. Their flights expire, and then wait for room.
		changes[key] = joinList(read[key], ours[i])
		if read[key] == unreadableList || len(changes[key]) > max(wire.MaxString, len(read[key])) {
			return read, fmt.Errorf("%s of %s has no room for the moves; delete or shorten it", key, topic)
		}
	}
	return read, t.backend.SetConfig(ctx, r, changes)
}
