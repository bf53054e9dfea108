package ui

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/recordage"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka has no request for the groups of a topic, so the UI must ask about every group. It asks
// each coordinator about many at once, and looks up the topic's offsets once for all of them.

// groupsPerRequest keeps FindCoordinator within a broker's limit for that request, even with long names.
const groupsPerRequest = 2000

// candidate is a group that may read the topic.
type candidate struct {
	row    *groupRow
	listed kadm.ListedGroup

	committed map[int32]kadm.OffsetResponse
	owners    map[int32]string // the member of each assigned partition
	// describeAlone is set if the requests for many groups do not tell enough about this one.
	describeAlone bool
	err           error // why it is unknown whether the group reads the topic
}

// readersOf returns those of the rows that have an offset or an assignment in a topic, filled in. The
// error counts the groups that may be missing.
func (r *request) readersOf(topic string, rows []*groupRow, listed kadm.ListedGroups) ([]*groupRow, error) {
	all := make([]*candidate, len(rows))
	for i, row := range rows {
		all[i] = &candidate{row: row, listed: listed[row.Name]}
	}

	// A coordinator that hangs must leave time to describe the groups of the others.
	search := *r
	var cancel context.CancelFunc
	search.ctx, cancel = context.WithTimeout(r.ctx, requestTimeout/2)
	defer cancel()
	inParallel(byCoordinator(all), func(_ int, some []*candidate) { search.askCoordinator(topic, some) })
	r.askZooKeeper(topic, all)

	var together, alone []*candidate
	for _, c := range all {
		switch {
		case c.err != nil:
		case c.describeAlone:
			alone = append(alone, c)
		case c.hasOffset() || len(c.owners) > 0:
			together = append(together, c)
		}
	}
	r.summarizeTogether(topic, together)
	inParallel(alone, func(_ int, c *candidate) { c.err = r.summarizeGroup(c.row, topic) })

	return slices.DeleteFunc(rows, func(g *groupRow) bool { return len(g.Topics) == 0 }), unreadGroups(all)
}

func (c *candidate) hasOffset() bool {
	for _, o := range c.committed {
		if o.At >= 0 {
			return true
		}
	}
	return false
}

// byCoordinator divides the groups in Kafka into those of one request each.
func byCoordinator(all []*candidate) (batches [][]*candidate) {
	coordinated := map[int32][]*candidate{}
	for _, c := range all {
		if c.row.Kind != zookeeperGroup {
			coordinated[c.listed.Coordinator] = append(coordinated[c.listed.Coordinator], c)
		}
	}

	for some := range maps.Values(coordinated) {
		batches = slices.AppendSeq(batches, slices.Chunk(some, groupsPerRequest))
	}
	return batches
}

func namesOf(candidates []*candidate) (names []string) {
	for _, c := range candidates {
		names = append(names, c.row.Name)
	}
	return names
}

// askCoordinator looks up the offsets and assignments of some groups in a topic.
func (r *request) askCoordinator(topic string, some []*candidate) {
	progress := groups.FetchProgress(r.ctx, r.kafka, namesOf(some)...)

	var consumers, streams []*candidate
	for _, c := range some {
		c.committed, c.err = progress[c.row.Name].Offsets[topic], progress[c.row.Name].Err
		switch {
		case c.err != nil:
		case c.row.Kind == shareGroup:
			c.describeAlone = len(c.committed) > 0
		case c.listed.State == "Empty":
			c.row.State, c.row.Members = c.listed.State, 0
		case c.row.Streams:
			streams = append(streams, c)
		default:
			consumers = append(consumers, c)
		}
	}
	r.findOwners(topic, consumers)
	r.findStreamsReaders(topic, streams)
}

// findOwners describes the members of consumer groups.
func (r *request) findOwners(topic string, some []*candidate) {
	reports, err := groups.DescribeMembers(r.ctx, r.kafka, namesOf(some)...)
	for i, c := range some {
		// One group with a denied topic fails the request for all.
		if err != nil {
			c.describeAlone = true
			continue
		}

		c.row.State, c.row.Members = reports[i].State, len(reports[i].Members)
		c.owners = map[int32]string{}
		for _, m := range reports[i].Members {
			for _, p := range m.Assigned[topic] {
				c.owners[p] = m.ID
			}
		}
	}
}

// findStreamsReaders rules out those of one coordinator's streams groups that do not read the topic.
func (r *request) findStreamsReaders(topic string, some []*candidate) {
	if len(some) == 0 {
		return
	}
	request := &kmsg.StreamsGroupDescribeRequest{Groups: namesOf(some)}
	response, err := request.RequestWith(r.ctx, r.kafka.Broker(int(some[0].listed.Coordinator)))

	readsOthers := map[string]bool{}
	if err == nil {
		for _, g := range response.Groups {
			readsOthers[g.Group] = g.ErrorCode == 0 && g.Topology != nil && !hasInput(groups.StreamsGroup{StreamsGroupDescribeResponseGroup: g}, topic)
		}
	}
	for _, c := range some {
		c.describeAlone = c.hasOffset() || !readsOthers[c.row.Name]
	}
}

func hasInput(g groups.StreamsGroup, topic string) bool {
	return slices.ContainsFunc(g.Subtopologies(), func(sub groups.Subtopology) bool {
		return slices.Contains(sub.Sources, topic) || slices.Contains(sub.RepartitionSources, topic)
	})
}

// askZooKeeper rules out the ZooKeeper groups that do not read the topic. It follows askCoordinator,
// because such a group may commit to Kafka.
func (r *request) askZooKeeper(topic string, all []*candidate) {
	var some []*candidate
	mayHaveCommitted := map[string]bool{}
	for _, c := range all {
		if c.row.Kind == zookeeperGroup {
			some = append(some, c)
		} else {
			mayHaveCommitted[c.row.Name] = c.err != nil || c.hasOffset()
		}
	}

	inParallel(some, func(_ int, c *candidate) {
		c.describeAlone = mayHaveCommitted[c.row.Name]
		c.err = r.withZooKeeper(func(zk *ensemble) error {
			for _, kind := range []string{"/offsets", "/owners"} {
				topics, err := zk.children(r.ctx, znode.ConsumerGroupPath(c.row.Name)+kind)
				if err != nil {
					return err
				}
				c.describeAlone = c.describeAlone || slices.Contains(topics, topic)
			}
			return nil
		})
	})
}

// summarizeTogether fills in the rows of consumer groups whose offsets and owners are known.
func (r *request) summarizeTogether(topic string, readers []*candidate) {
	if len(readers) == 0 {
		return
	}
	t, err := r.topic(topic)
	for _, c := range readers {
		c.row.Topics = []string{topic}
	}
	if err != nil { // the groups read the topic, and their lag is unknown
		return
	}

	starts, ends := r.bounds(earliest, t)
	partitions := make([][]groups.Row, len(readers))
	for i, c := range readers {
		for _, p := range t.Partitions {
			id := partitionID{topic, p.Partition}
			partitions[i] = append(partitions[i], c.backlog(id, lookup(starts, id), lookup(ends, id)))
		}
		c.row.Lag = groups.Backlog(partitions[i])
	}

	for i, seconds := range groups.LagSecondsOfEach(r.ctx, r.kafka, partitions) {
		readers[i].row.LagSeconds = seconds
	}
}

// backlog returns the group's row for a partition. Without a commit, all records count as its lag.
func (c *candidate) backlog(id partitionID, start, end int64) groups.Row {
	row := groups.Row{Topic: id.topic, Partition: id.partition, Consumer: c.owners[id.partition]}
	next := start
	if o, listed := c.committed[id.partition]; listed && o.At >= 0 {
		row.Current, next = &o.At, o.At
	}

	if next != unknown && end != unknown {
		row.Lag = new(recordage.ExistingLag(end-next, max(0, start), end))
	}
	return row
}

// unreadGroups returns nil if it is known of every group whether it reads the topic.
func unreadGroups(all []*candidate) error {
	var first error
	unread := 0
	for _, c := range all {
		if c.err != nil {
			first = cmp.Or(first, c.err)
			unread++
		}
	}
	if first == nil {
		return nil
	}

	p := *explain(blameLoad(first))
	p.Message = fmt.Sprintf("It is unknown whether %d of %d groups read this topic. %s", unread, len(all), p.Message)
	return &p
}
