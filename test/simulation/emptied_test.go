package simulation

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// emptiedCase says how two replicas lose their newest records while the third deletes all of its own, and
// how the partition gets a leader without that one. Random seeds do not reach these states.
type emptiedCase struct {
	loss   string // of the two: "power loss", "empty disks" or "restore"
	remedy string // "wait", "majority" or "unclean"
	// twist is "second power loss", so that an election compares the emptied log with the new records, or
	// "no epoch", which removes the emptied log's manifest.
	twist string
}

// Whatever is acknowledged after the deletion must stay, whichever replica leads.
//
//race:off repeats one scenario
func TestNewRecordsSurviveAnEmptiedReplica(t *testing.T) {
	for _, test := range []emptiedCase{
		{"power loss", "wait", ""},
		{"empty disks", "wait", ""},
		{"restore", "wait", ""},
		{"power loss", "majority", ""},
		{"power loss", "unclean", ""},
		{"restore", "unclean", ""},
		{"power loss", "unclean", "second power loss"},
		{"power loss", "unclean", "no epoch"},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			if test.remedy == "majority" {
				brokerProperties["majority.leader.election.wait.ms"] = "5000"
				defer delete(brokerProperties, "majority.leader.election.wait.ms")
			}
			onIdleCluster(t, 1, test.run)
		})
	}
}

func (test emptiedCase) run(c *client) error {
	w := c.w
	c.setConfig(scratchTopic, "flush.ms", "3600000")
	p, replicas := w.replicasOf(scratchTopic)
	emptied, others := replicas[0], replicas[1:]

	test.loseNewestRecords(c, p, others)
	if err := test.emptyAndStop(c, p, emptied); err != nil {
		return err
	}
	test.electWithout(c, emptied, others)

	firstNew := len(w.ledger.messages)
	c.write(p, 2, 0)
	if test.twist == "second power loss" {
		w.powerOff(others, func(m *machine) *vfs.Mem { return m.disk.Backup() })
		wait(w.ctx, 10*time.Second)
	}

	// The emptied replica returns, and leads once the others have restarted.
	w.startUp(replicas...)
	wait(w.ctx, 30*time.Second)
	for _, m := range others {
		w.shutDown(m)
		wait(w.ctx, 2*time.Second)
		w.startUp(m)
		wait(w.ctx, 10*time.Second)
	}
	if now, _ := w.replicasOf(scratchTopic); now.Leader != int32(emptied.host) {
		return fmt.Errorf("leader = %d, want the emptied replica %d", now.Leader, emptied.host)
	}
	if test.twist == "no epoch" { // it lacks the records, and the operator moves the leadership
		w.shutDown(emptied)
	}

	var served view
	c.eventually(func() (err error) {
		served, err = c.readAll(p.partitionID, readUncommitted)
		return err
	})
	for _, m := range w.ledger.messages[firstNew:] {
		if e, _ := served.log.at(m.offset); m.offset >= 0 && e.id != m.id {
			return fmt.Errorf("%v was acknowledged at offset %d, but is not served", m, m.offset)
		}
	}
	return nil
}

// powerOff stops machines until startUp, and leaves each with the disk that after returns.
func (w *world) powerOff(machines []*machine, after func(*machine) *vfs.Mem) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range machines {
		m.gone = true
		m.powerOffLocked(time.Second)
		m.damageLocked(after(m))
	}
}

func (test emptiedCase) loseNewestRecords(c *client, p partition, followers []*machine) {
	c.write(p, 1, time.Second)
	backups := map[*machine]*vfs.Mem{}
	for _, m := range followers {
		c.w.must(m.disk.SyncAll("/"))
		backups[m] = m.disk.Backup()
	}

	c.write(p, 12, 0)
	if test.loss == "restore" {
		c.write(p, 8, time.Second) // a later generation
	}

	c.w.powerOff(followers, func(m *machine) *vfs.Mem {
		switch test.loss {
		case "empty disks":
			return vfs.NewMem()
		case "restore":
			return backups[m]
		}
		return m.disk.CrashClone(vfs.LoseUnsynced, nil)
	})
}

func (test emptiedCase) emptyAndStop(c *client, p partition, leader *machine) error {
	alone := 15 * time.Second
	if test.remedy == "majority" { // the others must still be in the ISR
		alone = 0
	}

	wait(c.w.ctx, alone)
	call[*kmsg.DeleteRecordsResponse](c, int32(leader.host), &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 100,
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}})
	if c.listOffset(int32(leader.host), asConsumer, p.TopicPartition, earliestOffset) <= 0 {
		return errors.New("the leader has deleted nothing")
	}

	wait(c.w.ctx, alone)
	c.w.powerOff([]*machine{leader}, func(m *machine) *vfs.Mem { return m.disk.CrashClone(vfs.LoseUnsynced, nil) })
	if test.twist == "no epoch" {
		c.w.must(leader.disk.Remove(leader.partitionFiles(p, manifest.FileName)[0]))
	}
	return nil
}

// electWithout starts the other replicas. If they get no leader, it starts the emptied one too.
func (test emptiedCase) electWithout(c *client, emptied *machine, others []*machine) {
	w := c.w
	if test.remedy == "majority" {
		wait(w.ctx, 15*time.Second)
	}
	w.startUp(others...)
	wait(w.ctx, 30*time.Second)

	if test.remedy == "unclean" {
		call[*kmsg.ElectLeadersResponse](c, w.tree.controller(), &kmsg.ElectLeadersRequest{Version: 2, ElectionType: 1, TimeoutMillis: 2000,
			Topics: []kmsg.ElectLeadersRequestTopic{{Topic: scratchTopic, Partitions: []int32{0}}}})
		wait(w.ctx, 5*time.Second)
	}
	if slices.ContainsFunc(w.tree.partitions(), func(p partition) bool { return p.Topic == scratchTopic && p.Leader < 0 }) {
		w.startUp(emptied)
		wait(w.ctx, 15*time.Second)
	}
}
