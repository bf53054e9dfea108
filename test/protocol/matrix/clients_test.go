package matrix

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
)

// The kinds of clients. The first two use the classic protocol.
const (
	eager       = "eager"
	cooperative = "cooperative"
	consumer    = "consumer"
	share       = "share"
	streams     = "streams"
)

// group is the group of one case, with its clients.
type group struct {
	*worker
	id       string
	clients  []*client // also those that have stopped
	conns    []*raw.Conn
	sessions map[string]*shareSession
}

// holdings are partitions by topic, or a streams member's tasks by role.
type holdings map[string][]int32

func (h holdings) String() string {
	total := 0
	for _, held := range h {
		total += len(held)
	}
	if standbys := len(h["standby"]); standbys > 0 {
		return fmt.Sprintf("%d+%d", total-standbys, standbys)
	}
	return fmt.Sprint(total)
}

// client is one process of an application. It reacts to responses as Kafka's clients do.
type client struct {
	g        *group
	name     string
	kind     string
	instance *string
	topics   []string
	stateful bool // whether its streams topology has a changelog

	id       string
	epoch    int32
	previous int32    // its epoch before that
	holds    holdings // each list begins with what it has held the longest
	stopped  bool
	timedOut bool // its last heartbeat got no response
	classicState
}

// add returns a client that has sent nothing yet. spec is NAME:KIND, and perhaps :static or :stateful.
func (g *group) add(spec string) *client {
	words := strings.Split(spec, ":")
	c := &client{g: g, name: words[0], kind: words[1], topics: []string{"left"}}
	c.stateful = slices.Contains(words, "stateful")
	if slices.Contains(words, "static") {
		c.instance = new(c.name)
	}
	if !c.isClassic() {
		c.id = fmt.Sprint(c.name, len(g.clients))
	}
	g.clients = append(g.clients, c)
	return c
}

// client returns the latest client of a name. If there is none, it makes up one that never joined.
func (g *group) client(name string) *client {
	for _, c := range slices.Backward(g.clients) {
		if c.name == name {
			return c
		}
	}
	return &client{g: g, name: name, id: name, epoch: 2, previous: 1, stopped: true}
}

// dial returns a connection that ends with the case.
func (g *group) dial() *raw.Conn {
	conn := raw.Dial(g.t, g.addr)
	g.conns = append(g.conns, conn)
	return conn
}

func (g *group) close() {
	for _, conn := range g.conns {
		conn.Close()
	}
}

func (c *client) isClassic() bool { return c.kind == eager || c.kind == cooperative }

// step sends the client's next request, and returns the response as text.
func (c *client) step() string {
	if c.isClassic() {
		return c.classicStep()
	}
	return c.send(c.nextHeartbeat())
}

// stop shuts the client down. A static member stays in its group.
func (c *client) stop() string {
	c.stopped = true
	switch {
	case c.isClassic() && c.instance != nil:
		return "silent"
	case c.isClassic():
		return c.g.remove(5, member{MemberID: c.id})
	}
	h := c.nextHeartbeat()
	h.epoch = -1
	if c.instance != nil {
		h.epoch = -2
	}
	return c.send(h)
}

func (c *client) setEpoch(epoch int32) {
	if epoch != c.epoch {
		c.previous = c.epoch
		c.epoch = epoch
	}
}

// take replaces what the client holds.
func (c *client) take(assigned holdings) {
	next := holdings{}
	for key, all := range assigned {
		for _, p := range slices.Concat(c.holds[key], all) {
			if slices.Contains(all, p) && !slices.Contains(next[key], p) {
				next[key] = append(next[key], p)
			}
		}
	}
	c.holds = next
}

// fail reacts to an error: the client rejoins if it can, and otherwise ends.
func (c *client) fail(code int16) string {
	c.joined = nil
	c.synced = false
	switch wire.Code(code) {
	case wire.RebalanceInProgress:
	case wire.UnknownMemberID, wire.FencedMemberEpoch, wire.IllegalGeneration:
		c.holds = nil
		c.epoch = 0
		if c.isClassic() && wire.Code(code) == wire.UnknownMemberID {
			c.id = ""
		}
	default:
		c.stopped = true
	}
	return codeName(code)
}

// settle lets the clients take turns until a whole round changes none of them.
func (g *group) settle() {
	const maxRounds = 30
	progress := func(c *client) string {
		return fmt.Sprint(c.id, c.epoch, c.holds, c.stopped, c.synced, c.joined != nil, c.pending != nil)
	}
	// A client reports what it has revoked a round later, and another may get that in the next.
	quiet := 0
	for range maxRounds {
		quiet++
		for _, c := range g.clients {
			if c.stopped {
				continue
			}
			before := progress(c)
			c.step()
			c.awaitShares()
			if progress(c) != before {
				quiet = 0
			}
		}
		if quiet == 2 {
			return
		}
	}
	g.t.Fatalf("the group still changes after %d rounds: %s", maxRounds, g.describe())
}

// awaitShares waits for the partitions of a share group's member, which are initialized in the background.
func (c *client) awaitShares() {
	if c.kind == share {
		c.awaitTopics(slices.DeleteFunc(slices.Clone(c.topics), func(topic string) bool { return topic == "absent" })...)
	}
}

// awaitTopics sends heartbeats until the client has partitions of exactly these topics.
func (c *client) awaitTopics(topics ...string) {
	done := func() bool { return c.stopped || slices.Equal(slices.Sorted(maps.Keys(c.holds)), topics) }
	c.g.until(fmt.Sprint(c.name, " is assigned ", topics), func() bool {
		if !done() {
			c.step()
		}
		return done()
	})
}

// heartbeat has the fields that the heartbeats of consumer, share and streams groups have in common,
// and a few of a single kind. A nil field is unchanged.
type heartbeat struct {
	version  int16
	id       string
	epoch    int32
	instance *string
	rack     *string
	topics   []string
	holds    holdings
	full     bool // it repeats the fields of a first request, as after a failure
	lost     bool // the response does not reach the client

	regex    *string
	assignor *string
	streams  func(*streamsRequest)
}

func (c *client) nextHeartbeat() heartbeat {
	h := heartbeat{version: 1, id: c.id, epoch: c.epoch, instance: c.instance, holds: holdings{}, full: c.timedOut}
	maps.Copy(h.holds, c.holds)
	return h
}

// reply is the response to a heartbeat.
type reply struct {
	code     int16
	epoch    int32
	assigned holdings // nil: unchanged
	details  string
}

func (c *client) send(h heartbeat) string {
	if h.epoch == 0 {
		h.full = true
		h.holds = holdings{}
	}
	if h.full && h.topics == nil {
		h.topics = c.topics
	}
	var r reply
	switch c.kind {
	case consumer:
		r = c.consumerHeartbeat(h)
	case share:
		r = c.shareHeartbeat(h)
	case streams:
		r = c.streamsHeartbeat(h)
	}
	c.timedOut = h.lost
	switch {
	case h.lost:
		return "lost"
	case r.code != 0:
		return c.fail(r.code)
	case r.epoch < 0:
		c.stopped = true
		return fmt.Sprint("left with ", r.epoch)
	}
	c.stopped = false
	c.setEpoch(r.epoch)
	if h.topics != nil {
		c.topics = h.topics
	}
	if r.assigned != nil {
		c.take(r.assigned)
	}
	if c.kind == share {
		return "ok" // when its partitions arrive is a matter of time
	}
	return fmt.Sprintf("holds %s%s", c.holds, r.details)
}
