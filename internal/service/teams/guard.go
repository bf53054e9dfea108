package teams

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Guard is one broker's access to the teams' topics. It is safe for concurrent use.
type Guard struct {
	config *config.Dynamic
	zk     *zookeeper.Client
	// turn is held by a Ledger from its first read for a team with totals until its writes have ended (invariant 3).
	turn semaphore.Semaphore
}

// New returns a Guard.
func New(c *config.Dynamic, zk *zookeeper.Client) *Guard {
	return &Guard{config: c, zk: zk, turn: semaphore.New(1)}
}

// Holdings is a team's total, and the number of its topics that reserve nothing.
type Holdings struct {
	Total
	UnboundedTopics int64
}

// Totals returns the totals of the wanted teams by name, as the limits count them. It reads all of their topics.
func (g *Guard) Totals(ctx context.Context, wanted func(*config.Team) bool) (map[string]Holdings, error) {
	c := g.config.Load()
	topics, err := g.readTeams(ctx, c, wanted)

	totals := map[string]Holdings{}
	for name, t := range topics {
		team, ofTopic := c.TeamOf(name).Name, costOf(name, t.Shape).Total
		held := totals[team]
		held.Total = held.plus(ofTopic)
		if ofTopic.ReservedBytes == 0 {
			held.UnboundedTopics++
		}
		totals[team] = held
	}
	return totals, err
}

// storedTopic is a topic in ZooKeeper. A partition that is moving counts with the replicas that it will have.
type storedTopic struct {
	Shape
	factors map[int32]int // by partition
}

// readTeams reads the topics of the wanted teams. It leaves out those that are being deleted, which
// may take as long as a broker is down.
func (g *Guard) readTeams(ctx context.Context, c *config.Broker, wanted func(*config.Team) bool) (map[string]storedTopic, error) {
	if err := g.sync(ctx); err != nil {
		return nil, err
	}
	lists, err := g.zk.ChildrenMany(ctx, []string{znode.DeleteTopics, znode.Topics}, false)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(unlessMissing(lists[0].Err), unlessMissing(lists[1].Err)); err != nil {
		return nil, fmt.Errorf("listing the topics: %w", err)
	}

	deleting := map[string]bool{}
	for _, name := range lists[0].Children {
		deleting[name] = true
	}
	names := slices.DeleteFunc(lists[1].Children, func(name string) bool {
		team := c.TeamOf(name)
		return team == nil || !wanted(team) || deleting[name]
	})
	return g.readTopics(ctx, c, names)
}

// sync lets the following reads see what other brokers have written.
func (g *Guard) sync(ctx context.Context) error {
	return g.zk.Retry(ctx, func() error { return g.zk.Sync(ctx, "/") })
}

// readTopics leaves out the topics that do not exist. A sync must precede it.
func (g *Guard) readTopics(ctx context.Context, c *config.Broker, names []string) (map[string]storedTopic, error) {
	var paths []string
	for _, name := range names {
		paths = append(paths, znode.TopicPath(name), znode.TopicConfig(name).Path())
	}
	reads, err := g.zk.GetManySmall(ctx, paths)
	if err != nil {
		return nil, err
	}

	topics := make(map[string]storedTopic, len(names))
	for i, name := range names {
		assignment, overrides := reads[2*i], reads[2*i+1]
		if errors.Is(assignment.Err, jute.ErrNoNode) {
			continue
		}
		if topics[name], err = decodeTopic(c, assignment, overrides); err != nil {
			return nil, fmt.Errorf("reading topic %s: %w", name, err)
		}
	}
	return topics, nil
}

func decodeTopic(c *config.Broker, assignment, overrides zookeeper.Read) (storedTopic, error) {
	if err := errors.Join(assignment.Err, unlessMissing(overrides.Err)); err != nil {
		return storedTopic{}, err
	}
	decoded, err := znode.DecodeTopic(assignment.Data)
	if err != nil {
		return storedTopic{}, err
	}

	t := storedTopic{Partitions: len(decoded.Partitions), factors: make(map[int32]int, len(decoded.Partitions))}
	for id, p := range decoded.Partitions {
		t.factors[id] = len(p.Replicas) - len(p.Removing)
		t.Replicas += t.factors[id]
	}

	// Malformed or invalid overrides do not apply to the topic's logs either.
	props, _ := znode.DecodeConfig(overrides.Data)
	t.Config, _ = c.Topic(props)
	return t, nil
}

func unlessMissing(err error) error {
	if errors.Is(err, jute.ErrNoNode) {
		return nil
	}
	return err
}
