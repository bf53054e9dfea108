package groups

import (
	"context"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/protocol/recordage"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// detailTimeout bounds the requests that an explanation can do without.
const detailTimeout = 3 * time.Second

// LagSeconds estimates how long the oldest unconsumed record of some partitions has waited. It
// returns nil if their leaders do not say, as Apache Kafka's cannot. shareGroup is "" for any other kind of group.
func LagSeconds(ctx context.Context, k *kgo.Client, shareGroup string, rows []Row) *float64 {
	positions := unconsumed(shareGroup, rows)
	return worstSeconds(askAges(ctx, k, positions), positions)
}

// LagSecondsOfEach is LagSeconds for the rows of many consumer groups, with the requests of one.
func LagSecondsOfEach(ctx context.Context, k *kgo.Client, rowsByGroup [][]Row) []*float64 {
	positions := make([][]recordage.Position, len(rowsByGroup))
	for i, rows := range rowsByGroup {
		positions[i] = unconsumed("", rows)
	}
	ages := askAges(ctx, k, slices.Concat(positions...))

	seconds := make([]*float64, len(positions))
	for i := range positions {
		seconds[i] = worstSeconds(ages, positions[i])
	}
	return seconds
}

// unconsumed returns the positions at which records may be waiting for a group.
func unconsumed(shareGroup string, rows []Row) (positions []recordage.Position) {
	for _, row := range rows {
		at := recordage.Position{Topic: row.Topic, Partition: row.Partition, Offset: -1, ShareGroup: shareGroup}
		if row.Current != nil {
			at.Offset = *row.Current
		}
		isRead := row.Current != nil || row.Consumer != ""
		mayLag := row.Lag == nil || *row.Lag > 0
		if isRead && mayLag {
			positions = append(positions, at)
		}
	}
	return positions
}

// askAges returns the ages that the leaders report within detailTimeout.
func askAges(ctx context.Context, k *kgo.Client, positions []recordage.Position) recordage.Ages {
	if len(positions) == 0 { // kadm would describe all topics
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, detailTimeout)
	defer cancel()

	var set kadm.TopicsSet
	for _, at := range positions {
		set.Add(at.Topic, at.Partition)
	}
	meta, err := kadm.NewClient(k).Metadata(ctx, set.Topics()...)
	if err != nil {
		return nil
	}
	byLeader := map[int32][]recordage.Position{}
	for _, at := range positions {
		if p, found := meta.Topics[at.Topic].Partitions[at.Partition]; found && p.Leader >= 0 {
			byLeader[p.Leader] = append(byLeader[p.Leader], at)
		}
	}

	send := func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
		return k.Broker(int(broker)).Request(ctx, r)
	}
	return recordage.Ask(ctx, send, byLeader)
}

func worstSeconds(ages recordage.Ages, positions []recordage.Position) *float64 {
	worst, known := ages.Worst(positions)
	if !known {
		return nil
	}
	return new(worst.Seconds())
}

func (e *Explanation) addLagSeconds(ctx context.Context, k *kgo.Client, r Report) {
	if !r.hasKnownTopics() {
		return
	}

	var shareGroup string
	if r.isShare {
		shareGroup = r.Group
	}
	e.LagSeconds = LagSeconds(ctx, k, shareGroup, r.Partitions())
	isWorthSaying := e.LagSeconds != nil && *e.LagSeconds >= 1
	if isWorthSaying && len(e.Reasons) > 0 {
		e.Summary += fmt.Sprintf(" Its oldest record has waited about %v.", time.Duration(*e.LagSeconds)*time.Second)
	}
}
