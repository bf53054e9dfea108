package mover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/wire"
)

// unreadableList stands for a list of throttled replicas that is too long to be described.
const unreadableList = "(too long)"

// crowdedBytes is the length of an operator's list above which each step reads it again. Only such a
// list can keep a topic from moving at all, and then no write of ours would notice that it has shrunk.
const crowdedBytes = wire.MaxString / 2

// markerBytes is what listBegin and listEnd add to a list.
const markerBytes = len(listBegin + "," + listEnd + ",")

// noteOperatorLists records how much of a topic's lists the operator's entries take.
func (t *throttles) noteOperatorLists(topic string, props map[string]string) {
	longest := 0
	for _, key := range listKeys {
		theirs, _ := splitList(props[key])
		longest = max(longest, len(strings.Join(theirs, ",")))
		if props[key] == unreadableList {
			longest = wire.MaxString
		}
	}

	if longest == 0 {
		delete(t.operatorBytes, topic)
	} else {
		t.operatorBytes[topic] = longest
	}
}

// listRoom keeps the lists of each topic within wire.MaxString, by holding moves back (invariant 9).
// It has the bytes that are taken, by topic.
type listRoom map[string]int

// room returns the room that the operator's entries and the running moves leave.
func (t *throttles) room(ctx context.Context, running []balance.Move) (listRoom, error) {
	var crowded []Resource
	for topic, bytes := range t.operatorBytes {
		if bytes > crowdedBytes {
			crowded = append(crowded, TopicResource(topic))
		}
	}
	if len(crowded) > 0 {
		configs, err := t.backend.Configs(ctx, crowded, listKeys)
		if err != nil {
			return nil, err
		}
		for _, r := range crowded {
			t.noteOperatorLists(r.Name, configs[r])
		}
	}

	taken := listRoom{}
	maps.Copy(taken, t.operatorBytes)
	for _, move := range running {
		taken[move.Topic] += listBytes(move)
	}
	return taken, nil
}

// take reserves room for a move, or reports in progress why there is none.
func (r listRoom) take(move balance.Move, progress *Progress) bool {
	need := listBytes(move)
	if need == 0 || r[move.Topic]+need+markerBytes <= wire.MaxString {
		r[move.Topic] += need
		return true
	}

	why := fmt.Sprintf("the lists of throttled replicas of %s are full; if none of its partitions is moving, delete or shorten %s",
		move.Topic, strings.Join(listKeys, " and "))
	if !slices.Contains(progress.Waiting, why) {
		progress.wait("%s", why)
	}
	return false
}

// listBytes returns the most that a move adds to either list of its topic.
func listBytes(move balance.Move) (most int) {
	adding := balance.Without(move.To, move.From)
	if len(adding) == 0 {
		return 0
	}

	for _, brokers := range [][]int32{move.From, adding} {
		bytes := 0
		for _, id := range brokers {
			bytes += len(listEntry(move.Partition, id)) + len(",")
		}
		most = max(most, bytes)
	}
	return most
}

func listEntry(partition, broker int32) string { return fmt.Sprint(partition, ":", broker) }
