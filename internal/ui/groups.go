package ui

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/zk/znode"
)

// A Kafka group and a ZooKeeper group may have the same name.
const kafkaGroup, zookeeperGroup = "kafka", "zookeeper"

type groupRow struct {
	Name    string   `json:"name"`
	Kind    string   `json:"kind"`
	State   string   `json:"state"`
	Members int      `json:"members"`
	Topics  []string `json:"topics"`
	Lag     int64    `json:"lag"`
	Streams bool     `json:"streams,omitempty"`

	LagSeconds *float64 `json:"lagSeconds"` // nil if unknown
	// DeadLetters are those of a share group that wait for a replay.
	DeadLetters int64 `json:"deadLetters,omitempty"`
}

func (g *groupRow) sortKey(column string) (int64, string) {
	switch column {
	case "members":
		return int64(g.Members), g.Name
	case "lag":
		return g.Lag, g.Name
	case "time":
		if g.LagSeconds == nil {
			return unknown, g.Name
		}
		return int64(*g.LagSeconds), g.Name
	}
	return 0, g.Name
}

// getGroups describes only the groups of one page, unless the selection depends on it.
func getGroups(r *request) (any, error) {
	// Without a quorum, the client would retry for as long as it may.
	listing, cancel := r.detail()
	defer cancel()
	listed, warning := operation.ListGroups(listing.ctx, r.kafka)
	if warning != nil && !grouplist.IsPartial(warning) && !errors.Is(warning, operation.ErrUnverified) {
		return nil, warning
	}

	// The broker that is missing from the list would also hold up the groups' offsets.
	if warning != nil {
		brief, cancel := r.detail()
		defer cancel()
		r = brief
	}

	var rows []*groupRow
	add := func(kind string, names []string) {
		for _, name := range names {
			if r.matches(name) {
				streams := kind == kafkaGroup && groups.IsStreams(listed[name])
				rows = append(rows, &groupRow{Name: name, Kind: kind, State: "Unknown", Members: unknown, Topics: []string{}, Lag: unknown, Streams: streams})
			}
		}
	}
	for _, g := range listed.Sorted() {
		if groups.IsShare(g) {
			add(shareGroup, []string{g.Group})
		} else {
			add(kafkaGroup, []string{g.Group})
		}
	}
	if r.showsZooKeeper() {
		warning = cmp.Or(warning, r.withZooKeeper(func(zk *ensemble) error {
			names, err := zk.children(r.ctx, znode.Consumers)
			add(zookeeperGroup, names)
			return err
		}))
	}

	topic := r.query.Get("topic")
	column, _ := r.sortColumn()
	all := topic != "" || column == "members" || column == "lag" || column == "time"
	var err error
	if topic != "" {
		rows, err = r.readersOf(topic, rows, listed)
	} else if all {
		err = r.summarize(r.summarizeConsumers(rows))
	}

	sortRows(r, rows, (*groupRow).sortKey)
	page := paginate(r, rows)
	if !all {
		err = r.summarize(page.Rows)
	}
	page.Warning = explain(cmp.Or(warning, err))
	return page, nil
}

// summarize fills in rows, and returns the first error.
func (r *request) summarize(rows []*groupRow) error {
	errs := make([]error, len(rows))
	inParallel(rows, func(i int, row *groupRow) { errs[i] = r.summarizeGroup(row, "") })
	return blameLoad(cmp.Or(errs...))
}

// summarizeConsumers fills in the rows of plain consumer groups with shared requests. It returns the
// other rows, and those whose backlog it could not read.
func (r *request) summarizeConsumers(rows []*groupRow) (rest []*groupRow) {
	byName := map[string]*groupRow{}
	for _, row := range rows {
		if row.Kind == kafkaGroup && !row.Streams {
			byName[row.Name] = row
		}
	}

	// A broker that hangs must leave time to describe, one by one, the groups that do not need it.
	ctx, cancel := context.WithTimeout(r.ctx, requestTimeout/3)
	defer cancel()
	chunks := slices.Collect(slices.Chunk(slices.Sorted(maps.Keys(byName)), operation.ChunkSize))
	inParallel(chunks, func(_ int, names []string) {
		reports := groups.DescribeConsumers(ctx, r.kafka, names...)
		groups.AddBacklogs(ctx, r.kafka, reports)
		reports = slices.DeleteFunc(reports, func(g groups.Report) bool { return *g.TotalBacklog == groups.Unknown })

		partitions := make([][]groups.Row, len(reports))
		for i := range reports {
			useBacklogAsLag(&reports[i])
			partitions[i] = reports[i].Rows
		}
		for i, seconds := range groups.LagSecondsOfEach(r.ctx, r.kafka, partitions) {
			g := reports[i]
			row := byName[g.Group]
			row.fill(g)
			row.Lag = *g.TotalBacklog
			if len(g.Rows) > 0 {
				row.LagSeconds = seconds
			}
		}
	})

	return slices.DeleteFunc(slices.Clone(rows), func(row *groupRow) bool { return row.Members != unknown })
}

// fill sets what follows from a report's members and rows.
func (g *groupRow) fill(report groups.Report) {
	topics := map[string]bool{}
	for _, p := range report.Rows {
		topics[p.Topic] = true
	}

	g.State = report.State
	g.Members = len(report.Members)
	g.Topics = array(slices.Sorted(maps.Keys(topics)))
	g.Lag = groups.Backlog(report.Rows)
}

// blameLoad replaces a timeout about groups that the brokers have just listed. That says nothing
// against their listeners, which explain would suspect.
func blameLoad(err error) error {
	if !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return &problem{http.StatusGatewayTimeout, "The cluster did not respond in time.",
		"The Overview page shows whether a broker is down. A search by name asks about fewer groups."}
}

// summarizeGroup fills in a row, for one topic if given.
func (r *request) summarizeGroup(row *groupRow, topic string) error {
	if row.Kind == shareGroup {
		return r.summarizeShare(row, topic)
	}
	g, err := r.describeGroup(row.Kind, row.Name)
	if err != nil {
		return err
	}

	r.addBacklog(&g)
	g.Rows = slices.DeleteFunc(g.Rows, func(p groups.Row) bool { return topic != "" && p.Topic != topic })

	row.fill(g)
	if len(g.Rows) > 0 { // a group that crashes before its first commit has none
		row.LagSeconds = groups.LagSeconds(r.ctx, r.kafka, "", g.Rows)
	}
	if topic == "" && g.Exists() {
		row.Lag = *g.TotalBacklog
	}
	return nil
}

// shareLagSeconds is groups.LagSeconds for a share group, in one topic if given.
func (r *request) shareLagSeconds(g groups.ShareReport, topic string) *float64 {
	if g.TotalLag < 0 || len(g.Offsets) == 0 {
		return nil
	}
	var rows []groups.Row
	for _, p := range g.Offsets {
		if topic == "" || p.Topic == topic {
			rows = append(rows, groups.Row{Topic: p.Topic, Partition: p.Partition, Current: &p.Start, Lag: &p.Lag})
		}
	}
	return groups.LagSeconds(r.ctx, r.kafka, g.Group, rows)
}

// addBacklog makes the backlog the lag of a report, since the UI shows no other.
func (r *request) addBacklog(g *groups.Report) {
	r, cancel := r.detail()
	defer cancel()
	g.AddBacklog(r.ctx, r.kafka)
	useBacklogAsLag(g)
}

// useBacklogAsLag takes a report that has its backlog.
func useBacklogAsLag(g *groups.Report) {
	g.Rows = g.Partitions()

	// Nothing says what a group reads if it has neither an assignment nor a commit.
	if g.Exists() && len(g.Rows) == 0 {
		*g.TotalBacklog = groups.Unknown
	}
	g.TotalLag = g.TotalBacklog
}

func (r *request) describeGroup(kind, name string) (g groups.Report, err error) {
	switch kind {
	case zookeeperGroup:
		return r.describeZooKeeperGroup(name)
	case kafkaGroup:
		return groups.DescribeAny(r.ctx, r.kafka, name)
	}
	return g, invalid("kind=%s: expected kafka or zookeeper.", kind)
}

func (r *request) existingGroup(kind, name string) (groups.Report, error) {
	g, err := r.describeGroup(kind, name)
	if err == nil && !g.Exists() {
		err = &problem{http.StatusNotFound, "The group does not exist.", "The Groups page lists those that do."}
	}
	return g, err
}

func getGroup(r *request) (any, error) {
	g, err := r.existingGroup(r.query.Get("kind"), r.query.Get("name"))
	if err != nil {
		return nil, err
	}
	r.addBacklog(&g)

	// A coordinator returns the offsets of only those topics that the client may describe.
	committed := map[string]bool{}
	for _, p := range g.Rows {
		if p.Current != nil && r.query.Get("kind") == kafkaGroup && r.server.options.AllowWrites {
			committed[p.Topic] = true
		}
	}
	return struct {
		groups.Report
		Rights      rights            `json:"rights"`
		TopicRights map[string]rights `json:"topicRights"` // a change of offsets needs Read on their topic
	}{g, groupRights(g.Allowed), r.rightsOfTopics(slices.Collect(maps.Keys(committed)))}, nil
}

// getGroupLag is "barnabas why --group". It waits between its samples, so only a few run at once.
func getGroupLag(r *request) (any, error) {
	if !r.server.samplers.TryTake() { // to wait would occupy one of maxRequests
		return nil, &problem{http.StatusServiceUnavailable, "Too many groups are being sampled.", "The page tries again."}
	}
	defer r.server.samplers.Release()
	describe := func() (groups.Report, error) {
		if kind := r.query.Get("kind"); kind != shareGroup {
			return r.existingGroup(kind, r.query.Get("name"))
		}
		g, err := r.existingShareGroup(r.query.Get("name"))
		if err != nil {
			return groups.Report{}, err
		}
		return g.Report(r.ctx, r.kafka)
	}
	e, err := groups.Explain(r.ctx, r.kafka, r.fetch, describe, groups.SampleInterval)
	if err != nil {
		return nil, err
	}
	return r.withSinkReasons(e), nil
}
