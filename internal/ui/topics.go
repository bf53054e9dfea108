package ui

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/security/acl"
)

type topicRow struct {
	health
	Name     string `json:"name"`
	ID       string `json:"id"` // differs once the topic has been deleted and created again
	Internal bool   `json:"internal"`
	Replicas int    `json:"replicas"`
	Records  int64  `json:"records"` // end minus start offsets
	Size     int64  `json:"size"`    // of the leaders' logs, in both tiers

	Retention *retention `json:"retention"` // nil if it is denied or unavailable
	Rights    rights     `json:"rights"`

	Validation *validation `json:"validation,omitempty"`

	meta topicMetadata
}

func newTopicRow(t topicMetadata, e evidence) *topicRow {
	row := &topicRow{Name: *t.Topic, ID: topicID(t), Internal: holdsState(t), Rights: topicRights(t), meta: t}
	row.add(t, e)
	for _, p := range topics.Partitions(t, e.moving) {
		row.Replicas = max(row.Replicas, p.ReplicationFactor())
	}
	return row
}

func (t *topicRow) sortKey(column string) (int64, string) {
	switch column {
	case "status":
		return t.severity(), t.Name
	case "partitions":
		return int64(t.Partitions), t.Name
	case "replicas":
		return int64(t.Replicas), t.Name
	case "records":
		return t.Records, t.Name
	case "size":
		return t.Size, t.Name
	case "retention":
		return t.Retention.sortKey(), t.Name
	}
	return 0, t.Name
}

// measure sets Records, Size and Retention, and returns what it summed.
func (r *request) measure(e evidence, rows ...*topicRow) (starts, ends map[partitionID]int64, sizes map[replicaID]int64) {
	topics := make([]topicMetadata, len(rows))
	for i, row := range rows {
		topics[i] = row.meta
	}

	// Without a quorum, DescribeConfigs would block its connection, and the verdict with it.
	var wg sync.WaitGroup
	if !e.stale {
		wg.Go(func() { r.addRetention(rows...) })
	}
	wg.Go(func() { starts, ends = r.bounds(earliest, topics...) })
	var tiered map[replicaID]int64
	if r.may(acl.Describe) {
		wg.Go(func() { tiered = r.tieredSizes(topics...) })
		sizes = r.sizes(topics...)
	} else {
		sizes = r.insiderSizes(topics...)
	}
	wg.Wait()
	maps.Copy(sizes, tiered)

	for _, row := range rows {
		row.Size = sumPartitions(row.meta, func(id replicaID) int64 { return lookup(sizes, id) })
		row.Records = sumPartitions(row.meta, func(id replicaID) int64 {
			if start, ok := starts[id.partitionID]; ok {
				return lookup(ends, id.partitionID) - start
			}
			return unknown
		})
	}
	return starts, ends, sizes
}

// getTopics measures only the topics of one page, unless the order depends on it.
func getTopics(r *request) (any, error) {
	meta, err := r.metadata()
	if err != nil {
		return nil, err
	}
	e := r.gatherEvidence(meta.Topics...)
	prefix, isPrefix := strings.CutSuffix(strings.TrimSpace(r.query.Get("q")), "*") // no topic's name has a *
	var rows []*topicRow
	for _, t := range meta.Topics {
		isFound := r.matches(*t.Topic) || isPrefix && strings.HasPrefix(*t.Topic, prefix)
		if isFound && (!holdsState(t) || r.query.Has("internal")) {
			rows = append(rows, newTopicRow(t, e))
		}
	}
	column, _ := r.sortColumn()
	all := column == "records" || column == "size" || column == "retention"
	if all {
		r.measure(e, rows...)
	}
	sortRows(r, rows, (*topicRow).sortKey)
	page := paginate(r, rows)
	if !all {
		r.measure(e, page.Rows...)
	}
	return page, nil
}

type replicaCell struct {
	Broker   int32  `json:"broker"`
	State    string `json:"state"`
	Removing bool   `json:"removing"`
	Size     int64  `json:"size"`
}

type partitionRow struct {
	ID       int32         `json:"id"`
	Start    int64         `json:"start"`
	End      int64         `json:"end"`
	Size     int64         `json:"size"`
	Replicas []replicaCell `json:"replicas"` // the preferred leader first
}

func getTopic(r *request) (any, error) {
	t, err := r.topic(r.query.Get("name"))
	if err != nil {
		return nil, err
	}
	e := r.gatherEvidence(t)
	result := struct {
		*topicRow
		Layout  []partitionRow  `json:"layout"`
		Reasons []string        `json:"reasons"`
		Owner   *adminreq.Owner `json:"owner,omitempty"`
	}{topicRow: newTopicRow(t, e), Layout: []partitionRow{}, Reasons: []string{}}
	var wg sync.WaitGroup
	mayDescribe := r.may(acl.Describe)
	if mayDescribe {
		wg.Go(func() { result.Reasons = r.why(*t.Topic) })
	}
	wg.Go(func() {
		result.Owner = r.owner(*t.Topic)
		if isInsider(result.Owner) && !mayDescribe {
			result.Reasons = r.why(*t.Topic)
		}
	})
	starts, ends, sizes := r.measure(e, result.topicRow)
	wg.Wait()
	for _, p := range topics.Partitions(t, e.moving) {
		id := partitionID{*t.Topic, p.ID}
		row := partitionRow{p.ID, lookup(starts, id), lookup(ends, id), lookup(sizes, replicaID{id, p.Leader}), []replicaCell{}}
		for _, broker := range p.Replicas {
			row.Replicas = append(row.Replicas, replicaCell{broker, replicaState(p, broker, e),
				slices.Contains(p.Removing, broker), lookup(sizes, replicaID{id, broker})})
		}
		result.Layout = append(result.Layout, row)
	}
	return result, nil
}

func replicaState(p topics.Partition, broker int32, e evidence) string {
	switch {
	case slices.Contains(e.silent, broker):
		return "Unreachable"
	case broker == p.Leader:
		return "Leader"
	case slices.Contains(p.Offline, broker):
		return "Offline"
	case slices.Contains(p.ISR, broker):
		return "In sync"
	case slices.Contains(p.Adding, broker):
		return "Adding"
	}
	return "Out of sync"
}
