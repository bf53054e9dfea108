package simulation

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	usageBrokers = 4
	usageSteps   = 60
)

var usageTopics = []string{"t0", "t1", "t2", "t3"}

// usageRun is one seed of TestNoUsedTopicIsCalledUnused. One goroutine owns it.
type usageRun struct {
	site
	rng *random

	// The ledger.
	used    map[string]time.Time // when the last request was sent that a broker served; a deletion removes it
	members map[string]string    // by topic, the id of a group's member that never fetches

	down  *machine // or nil
	steps []string
}

// TestNoUsedTopicIsCalledUnused uses topics at random, between moves, restarts, network faults and deletions.
// After each step it runs clients --unused-topics with a duration that just covers the last use of some topic.
//
//race:off has one actor
func TestNoUsedTopicIsCalledUnused(t *testing.T) {
	first := readSettings(t).first
	for seed := first; seed < first+setting(t, "USAGE_SEEDS", 6, strconv.Atoi); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			cluster := largeCluster{brokers: usageBrokers, roundTrip: 2 * time.Millisecond}
			cluster.configure = func(_ host, properties map[string]string) {
				maps.Copy(properties, map[string]string{
					"min.insync.replicas":              "1",
					"offsets.topic.num.partitions":     "2",
					"offsets.topic.replication.factor": []string{"1", "3", "3"}[seed%3],
					"group.initial.rebalance.delay.ms": "0",
					"clients.topics.max.entries":       []string{"50000", "1"}[seed%2],
				})
			}

			cluster.run(t, func(s site) error {
				r := &usageRun{site: s, rng: newRandom(uint64(seed)), used: map[string]time.Time{}, members: map[string]string{}}
				if err := r.run(); err != nil {
					return fmt.Errorf("%w\nsteps:\n%s\nrepeat: BARNABAS_SIMULATION_FIRST_SEED=%d BARNABAS_SIMULATION_USAGE_SEEDS=1",
						err, strings.Join(r.steps, "\n"), seed)
				}
				return nil
			})
		})
	}
}

// A leader that is cut off learns of no change, and goes on serving the clients that reach it.
//
//race:off has one actor
func TestATopicIsUnknownWhileAFormerLeaderMayServeIt(t *testing.T) {
	for name, change := range map[string]func(*usageRun, partition){
		"removed replica": func(r *usageRun, p partition) { r.reassign(p, []int32{3, 4}) },
		"reused name": func(r *usageRun, p partition) {
			r.delete(p.Topic)
			wait(r.ctx, 10*time.Second)
			r.createOn(p.Topic, 1, []int32{3, 4})
		},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := largeCluster{brokers: usageBrokers, roundTrip: 2 * time.Millisecond, configure: func(host, map[string]string) {}}
			cluster.run(t, func(s site) error {
				r := &usageRun{site: s, rng: newRandom(1), used: map[string]time.Time{}}
				if err := r.cutOffLeaderDuring(change); err != nil {
					return fmt.Errorf("%w\nsteps:\n%s", err, strings.Join(r.steps, "\n"))
				}
				return nil
			})
		})
	}
}

//race:off has one actor
func TestABrokerThatStopsRightAfterItsLastMoveLeavesNoDoubt(t *testing.T) {
	cluster := largeCluster{brokers: usageBrokers, roundTrip: 2 * time.Millisecond, configure: func(host, map[string]string) {}}
	cluster.run(t, func(s site) error {
		r := &usageRun{site: s, rng: newRandom(1), down: s.w.machines[3]}
		r.createOn("t0", 1, []int32{4, 2, 3})
		wait(r.ctx, time.Second)

		// The broker finds the record before the controller's metadata shows the removal, and so looks again later.
		p, _ := r.somePartition("t0")
		r.w.net.block(1, 4, 200*time.Millisecond)
		r.reassign(p, []int32{2, 3})
		wait(r.ctx, 500*time.Millisecond)
		r.w.shutDown(r.down)

		wait(r.ctx, time.Minute)
		if names, output, err := r.unusedTopics(20 * time.Second); len(names) != 1 {
			return fmt.Errorf("unused topics = %v, %v; want t0:\n%s", names, err, output)
		}
		return nil
	})
}

func (r *usageRun) cutOffLeaderDuring(change func(*usageRun, partition)) error {
	const topic, cut = "t0", 3 * time.Minute
	r.createOn(topic, 1, []int32{2, 3, 4})
	p, _ := r.somePartition(topic)
	writer := r.w.newClient(r.ctx, "writer", r.rng.fork())
	defer writer.close()
	wait(r.ctx, time.Second)
	r.writeAs(writer, topic)

	r.down = r.w.machines[1]
	r.isolateFor(r.down, cut)
	healed := time.Now().Add(cut)
	wait(r.ctx, 2*sessionTimeout)
	change(r, p)

	// A restart of the brokers that stay must not end the doubt.
	for _, m := range r.w.machines[2:] {
		r.w.shutDown(m)
		r.w.startUp(m)
		wait(r.ctx, 10*time.Second)
	}

	wait(r.ctx, time.Until(healed)-5*time.Second)
	r.writeAs(writer, topic)
	if age := time.Since(r.used[topic]); age > time.Second {
		return fmt.Errorf("the last write that broker 2 took is %v old, want a new one", age)
	}
	const onlyReason = `["broker 2 has not confirmed the removal of its replica, and may have served it for as long as it ran"]`
	if names, output, err := r.unusedTopics(20 * time.Second); len(names) > 0 || !strings.Contains(output, onlyReason) {
		return fmt.Errorf("during the cut, unused topics = %v, %v; want none, only because of broker 2:\n%s", names, err, output)
	}

	wait(r.ctx, time.Minute)
	if names, output, err := r.unusedTopics(70 * time.Second); err != nil || len(names) > 0 {
		return fmt.Errorf("unused topics since before the last write = %v, %v; want none:\n%s", names, err, output)
	}
	if names, output, err := r.unusedTopics(20 * time.Second); !slices.Equal(names, []string{topic}) {
		return fmt.Errorf("after the cut, unused topics = %v, %v; want %s:\n%s", names, err, topic, output)
	}
	return nil
}

func (r *usageRun) run() error {
	for _, topic := range usageTopics {
		r.create(topic)
	}
	if err := r.toggleMember(usageTopics[0]); err != nil { // while all brokers can take the offsets topic
		return err
	}

	steps := []func(topic string){
		r.write, r.write, r.read, r.read, r.crowd, r.move, r.removeLeader, r.removeLeader,
		r.recreate, r.stopOrStart, r.kill, r.isolate, r.pause, r.pause, r.pause,
		func(topic string) { _ = r.toggleMember(topic) }, // the coordinator may be down
	}
	for range usageSteps {
		topic := pick(r.rng, usageTopics...)
		pick(r.rng, steps...)(topic)
		for _, checked := range []string{topic, pick(r.rng, usageTopics...)} {
			if err := r.check(checked); err != nil {
				return err
			}
		}
	}
	return r.checkAtRest()
}

func (r *usageRun) log(format string, args ...any) {
	r.steps = append(r.steps, fmt.Sprintf("%8v %s", brief(time.Since(r.w.history.start)), fmt.Sprintf(format, args...)))
}

func (r *usageRun) someReplicas() (ids []int32) {
	for _, i := range r.rng.Perm(usageBrokers)[:1+r.rng.IntN(3)] {
		ids = append(ids, int32(i+1))
	}
	return ids
}

// somePartition returns what ZooKeeper has about a partition of the topic, if that exists.
func (r *usageRun) somePartition(topic string) (_ partition, exists bool) {
	all := slices.DeleteFunc(r.w.tree.partitions(), func(p partition) bool { return p.Topic != topic })
	if len(all) == 0 {
		return partition{}, false
	}
	return pick(r.rng, all...), true
}

func (r *usageRun) create(name string) {
	first := r.someReplicas()
	r.createOn(name, int32(1+r.rng.IntN(2)), first)
}

// createOn creates a topic whose first partition has the given replicas.
func (r *usageRun) createOn(name string, partitions int32, first []int32) {
	topic := newTopic(name, -1)
	topic.ReplicationFactor = -1
	for p := range partitions {
		var replicas []int32
		for _, id := range first {
			replicas = append(replicas, (id-1+p)%usageBrokers+1)
		}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
	}

	request := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 2000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	call[*kmsg.CreateTopicsResponse](r.client, r.w.tree.controller(), request)
	r.log("create %s with %d partitions, the first on %v", name, len(topic.ReplicaAssignment), first)
}

func (r *usageRun) delete(topic string) {
	r.w.deleting.Store(topic, true)
	request := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 2000, TopicNames: []string{topic}}
	call[*kmsg.DeleteTopicsResponse](r.client, r.w.tree.controller(), request)
	r.log("delete %s", topic)
}

func (r *usageRun) recreate(topic string) {
	r.delete(topic)
	if r.w.tree.node(znode.TopicPath(topic)) == nil {
		delete(r.used, topic)
		r.create(topic)
	}
}

func (r *usageRun) write(topic string) { r.writeAs(r.client, topic) }

func (r *usageRun) writeAs(c *client, topic string) {
	p, exists := r.somePartition(topic)
	if !exists {
		return
	}
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: record.NoLeaderEpoch})
	b.Append(time.Now().UnixMilli(), nil, []byte("value"))
	batch, err := b.Build()
	r.w.must(err)

	sent, leader := time.Now(), c.leader(p.TopicPartition)
	response := call[*kmsg.ProduceResponse](c, leader, &kmsg.ProduceRequest{Version: 9, Acks: 1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.Partition, Records: batch}}}}})
	if response == nil || response.Topics[0].Partitions[0].ErrorCode != 0 {
		delete(c.leaders, p.TopicPartition)
		return
	}
	r.used[topic] = sent
	r.log("%s writes %v on broker %d", c.name, p.TopicPartition, leader)
}

// read has the client id 42, which without an authorizer passes for a broker's. Many of its fetches find no record.
func (r *usageRun) read(topic string) {
	p, exists := r.somePartition(topic)
	if !exists {
		return
	}
	c := r.w.newClient(r.ctx, "42", r.rng.fork())
	defer c.close()

	if sent := time.Now(); c.fetch(p.partitionID, 0, 0) != nil {
		r.used[topic] = sent
		r.log("read %v on broker %d", p.TopicPartition, c.leaders[p.TopicPartition])
	}
}

// crowd fills a small table, so that the last writers have no entry.
func (r *usageRun) crowd(topic string) {
	for range 6 {
		c := r.w.newClient(r.ctx, fmt.Sprint("app-", r.rng.IntN(1000)), r.rng.fork())
		r.writeAs(c, topic)
		c.close()
		wait(r.ctx, time.Second)
	}
}

func (r *usageRun) move(topic string) {
	if p, exists := r.somePartition(topic); exists {
		r.reassign(p, r.someReplicas())
	}
}

// removeLeader takes away the broker that has seen the partition's clients, and adds no replica.
func (r *usageRun) removeLeader(topic string) {
	if p, exists := r.somePartition(topic); exists && len(p.Replicas) > 1 {
		r.reassign(p, without(p.Replicas, []int32{p.Leader}))
	}
}

func (r *usageRun) reassign(p partition, replicas []int32) {
	r.log("move %v from %v to %v", p.TopicPartition, p.Replicas, replicas)
	request := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 2000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: p.Topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: p.Partition, Replicas: replicas}}}}}
	call[*kmsg.AlterPartitionAssignmentsResponse](r.client, r.w.tree.controller(), request)
}

func (r *usageRun) stopOrStart(string) {
	if r.down != nil {
		r.log("start %s", r.down.name)
		r.w.startUp(r.down)
		r.down = nil
		return
	}
	r.down = pick(r.rng, r.w.machines...)
	r.log("stop %s", r.down.name)
	r.w.shutDown(r.down)
}

func (r *usageRun) kill(string) {
	m := pick(r.rng, r.w.machines...)
	r.log("kill %s", m.name)
	m.current().exit(time.Second)
}

// isolate keeps a broker from the others and from ZooKeeper during the next steps. Clients still reach it.
func (r *usageRun) isolate(string) {
	r.isolateFor(pick(r.rng, r.w.machines...), r.rng.between(time.Second, 20*time.Second))
}

func (r *usageRun) isolateFor(m *machine, d time.Duration) {
	r.log("isolate %s for %v", m.name, brief(d))
	for _, other := range r.w.hosts() {
		if other != m.host && other != clientHost {
			r.w.net.block(m.host, other, d)
			r.w.net.block(other, m.host, d)
		}
	}
}

func (r *usageRun) pause(string) { wait(r.ctx, r.rng.between(time.Second, 20*time.Second)) }

// toggleMember makes a member join or leave the group that has the topic's name, and subscribes to it.
func (r *usageRun) toggleMember(topic string) error {
	if id, joined := r.members[topic]; joined {
		delete(r.members, topic)
		r.log("the member of %s leaves", topic)
		leave := &kmsg.LeaveGroupRequest{Version: 2, Group: topic, MemberID: id}
		_, code := coordinate(r.client, groupCoordinator, topic, leave, func(l *kmsg.LeaveGroupResponse) int16 { return l.ErrorCode })
		return code.Err()
	}

	// The member's session outlasts the test. It is assigned nothing.
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	join := &kmsg.JoinGroupRequest{Version: 3, Group: topic, SessionTimeoutMillis: 1_800_000, RebalanceTimeoutMillis: 3000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}}
	joined, code := coordinate(r.client, groupCoordinator, topic, join, func(j *kmsg.JoinGroupResponse) int16 { return j.ErrorCode })
	if code != wire.None {
		return code
	}

	sync := &kmsg.SyncGroupRequest{Version: 3, Group: topic, Generation: joined.Generation, MemberID: joined.MemberID}
	if _, code = coordinate(r.client, groupCoordinator, topic, sync, func(s *kmsg.SyncGroupResponse) int16 { return s.ErrorCode }); code == wire.None {
		r.members[topic] = joined.MemberID
		r.log("a member subscribes to %s", topic)
	}
	return code.Err()
}

// unusedTopics returns those that the command calls unused, and its output.
func (r *usageRun) unusedTopics(d time.Duration) (names []string, output string, err error) {
	output, err = r.barnabas([]string{"clients", "--unused-topics", d.String(), "-o", "json", "--bootstrap-server", r.liveAddress()})
	if err != nil {
		return nil, output, err
	}

	var result struct{ Unused []struct{ Topic string } }
	r.w.must(json.Unmarshal([]byte(output), &result))
	for _, t := range result.Unused {
		names = append(names, t.Topic)
	}
	return names, output, nil
}

func (r *usageRun) liveAddress() string {
	live := slices.DeleteFunc(slices.Clone(r.w.machines), func(m *machine) bool { return m == r.down })
	return brokerAddress(int32(pick(r.rng, live...).host))
}

// check compares one run of the command with the ledger. The duration suits the given topic.
func (r *usageRun) check(topic string) error {
	d := r.rng.between(time.Second, 10*time.Second)
	if last, used := r.used[topic]; used {
		d = time.Since(last) + r.rng.between(100*time.Millisecond, 2*time.Second)
	}

	names, output, _ := r.unusedTopics(d) // an error claims nothing
	for _, name := range names {
		if last, used := r.used[name]; used && time.Since(last) < d {
			return fmt.Errorf("%s is called unused for %v, but was used %v ago:\n%s", name, d, time.Since(last), output)
		}
		if _, subscribed := r.members[name]; subscribed {
			return fmt.Errorf("%s is called unused, but a group's member subscribes to it:\n%s", name, output)
		}
	}
	return nil
}

// checkAtRest shows that doubt ends: once all brokers are back, an idle topic becomes unused.
func (r *usageRun) checkAtRest() error {
	if r.down != nil {
		r.stopOrStart("")
	}
	wait(r.ctx, 90*time.Second)

	names, output, err := r.unusedTopics(20 * time.Second)
	if err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	for _, topic := range usageTopics {
		// A join or leave whose response was lost may have left a member that the ledger lacks.
		described, _ := r.barnabas([]string{"groups", "describe", topic, "--members", "-o", "json"})
		hasMember := strings.Contains(described, "consumerId")
		if _, exists := r.somePartition(topic); slices.Contains(names, topic) != (exists && !hasMember) {
			return fmt.Errorf("unused topics at rest = %v, although for %s exists = %v and hasMember = %v:\n%s", names, topic, exists, hasMember, output)
		}
	}
	return nil
}
