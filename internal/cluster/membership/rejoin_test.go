package membership

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

var partition = wire.TopicPartition{Topic: "t"}

// loneBroker is broker 1 of a partition with three replicas. No other broker or controller runs,
// so only its startups change the state znode.
type loneBroker struct {
	t      *testing.T
	keeper *keeper.Server
	config *config.Broker
	topic  *config.Topic
	disk   *vfs.Mem
	bootID string

	member *Member
	logs   *storage.Manager
}

func (b *loneBroker) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// startLoneBroker returns a broker whose empty log is durable. It is the last member of the ISR,
// after an outage that began with all three in sync.
func startLoneBroker(t *testing.T, topicConfigs map[string]string) *loneBroker {
	return startLoneBrokerWith(t, nil, topicConfigs)
}

func startLoneBrokerWith(t *testing.T, overrides, topicConfigs map[string]string) *loneBroker {
	b := &loneBroker{t: t, disk: vfs.NewMem(), bootID: "boot"}
	properties := map[string]string{"broker.id": "1", "log.dirs": "/d", "zookeeper.connect": "unused:1", "log.flush.transactions": "true"}
	maps.Copy(properties, overrides)
	var err error
	b.config, err = config.NewBroker(properties)
	b.must(err)
	b.topic, err = b.config.Topic(topicConfigs)
	b.must(err)
	b.keeper, err = keeper.Open(keeper.Options{Logger: slog.New(slog.DiscardHandler)})
	b.must(err)
	t.Cleanup(func() { b.must(b.keeper.Close()) })
	b.start()
	t.Cleanup(b.stop)

	topic := znode.Topic{Partitions: map[int32]znode.Assignment{0: {Replicas: []int32{1, 2, 3}}}}
	_, _, err = b.member.zk.CreateRecursive(t.Context(), znode.TopicPath("t"), topic.Encode(), zookeeper.Persistent)
	b.must(err)
	state := znode.PartitionState{Leader: znode.NoLeader, LeaderEpoch: 1, ISR: []int32{1}, FormerISR: []int32{1, 2, 3}}
	_, _, err = b.member.zk.CreateRecursive(t.Context(), znode.StatePath("t", 0), state.Encode(), zookeeper.Persistent)
	b.must(err)
	_, err = b.logs.Create(partition, wire.UUID{}, b.topic)
	b.must(err)
	b.logs.Tick(time.Now())
	b.must(b.disk.SyncAll("/"))
	return b
}

func (b *loneBroker) start() {
	b.t.Helper()
	b.openLogs()
	b.must(b.member.Join(b.t.Context(), b.logs))
}

// openLogs is the first part of a startup.
func (b *loneBroker) openLogs() {
	b.t.Helper()
	ctx := b.t.Context()
	log := slog.New(slog.DiscardHandler)
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return b.keeper.Dial(ctx) }
	var err error
	b.member, err = Connect(ctx, Options{
		Stamp: func(at time.Time) time.Time { return at }, Expired: func(time.Time, time.Duration) bool { return false },
		Config: b.config, FS: b.disk, BootID: b.bootID, Logger: log,
		ZooKeeper:  zookeeper.Options{Connect: "embedded", Dial: dial, Logger: log},
		Advertised: func() []config.Listener { return nil },
	})
	b.must(err)
	id, err := b.member.Identify(ctx)
	b.must(err)
	b.must(b.member.Survey())
	b.logs, err = storage.Open(storage.Options{
		FS: b.disk, Dirs: []string{"/d"}, Config: b.config, BrokerID: id.BrokerID, ClusterID: id.ClusterID,
		BootID: b.bootID, Topic: func(string) *config.Topic { return b.topic }, Manual: true, Logger: log,
	})
	b.must(err)
}

func (b *loneBroker) stop() {
	b.must(b.logs.Close())
	b.member.Close()
}

// cutPower stops the broker and drops what it has not fsynced.
func (b *loneBroker) cutPower() {
	after := b.disk.CrashClone(vfs.LoseUnsynced, nil)
	b.stop()
	b.disk = after
	b.bootID += "+"
}

func (b *loneBroker) state() znode.PartitionState {
	b.t.Helper()
	data, _, err := b.member.zk.Get(b.t.Context(), znode.StatePath("t", 0))
	b.must(err)
	state, err := znode.DecodePartitionState(data)
	b.must(err)
	return state
}

// tearLastWrite leaves the first half of a batch at the end of the log.
func (b *loneBroker) tearLastWrite() {
	b.t.Helper()
	builder := record.NewBuilder(record.BatchOptions{})
	builder.Append(0, nil, make([]byte, 200))
	batch, err := builder.Build()
	b.must(err)
	f, err := b.disk.OpenFile("/d/t-0/00000000000000000000.log", os.O_WRONLY|os.O_CREATE, 0o644)
	b.must(err)
	_, err = f.WriteAt(batch[:len(batch)/2], 0)
	b.must(err)
	b.must(f.Close())
}

// Setting majority.leader.election.wait.ms during an outage takes such a restart.
func TestARestartKeepsAShortenedLogInTheFormerISR(t *testing.T) {
	b := startLoneBroker(t, nil)
	b.cutPower()
	// The checkpoint has reached the disk, and the records below it have not.
	b.must(vfs.WriteFile(b.disk, "/d/"+layout.HighWatermarkFile, []byte("0\n1\nt 0 2\n"), 0o644))
	check := func(when string, counts bool) {
		t.Helper()
		b.start()
		if !b.member.LostLogs().Has(partition) {
			t.Fatalf("%s: the log is not listed as lost", when)
		}
		if s := b.state(); slices.Contains(s.FormerISR, 1) != counts {
			t.Fatalf("%s: state = %+v, want broker 1 in the former ISR: %t", when, s, counts)
		}
	}
	check("after the power loss", true)
	b.stop()
	check("after a restart", true)
	b.cutPower()
	check("after another power loss", true)

	b.stop()
	b.must(b.disk.RemoveAll("/d/t-0"))
	check("without its log", false)
	_, err := b.logs.Create(partition, wire.UUID{}, b.topic)
	b.must(err)
	b.stop()
	check("with a new log", false)
}

func TestARestartBeforeTheElectionInventsNoLoss(t *testing.T) {
	for name, c := range map[string]struct {
		configs  map[string]string
		lossless bool
	}{
		"with fsync":    {configs: map[string]string{"flush.messages": "1"}, lossless: true},
		"without fsync": {},
	} {
		t.Run(name, func(t *testing.T) {
			b := startLoneBroker(t, c.configs)
			check := func(when string) {
				t.Helper()
				b.start()
				b.logs.Tick(time.Now())
				s := b.state()
				if !slices.Contains(s.Unverified, 1) || slices.Contains(s.Lossless, 1) != c.lossless {
					t.Fatalf("%s: state = %+v, want broker 1 unverified, and lossless: %t", when, s, c.lossless)
				}
				if slices.Contains(s.Fsynced, 1) != c.lossless {
					t.Fatalf("%s: the fsynced replicas are %v", when, s.Fsynced)
				}
				_, reported := b.member.Losses().Of(partition, wire.UUID{})
				kept := b.member.keptAcknowledged[partition] // ElectedIncomplete reports a loss without it
				if reported == c.lossless || kept != c.lossless {
					t.Fatalf("%s: a loss is reported: %t; acknowledged records are kept: %t", when, reported, kept)
				}
			}
			b.cutPower()
			b.tearLastWrite()
			check("after the power loss")
			b.stop()
			check("after a restart")
			b.cutPower()
			b.tearLastWrite()
			check("after another power loss")
		})
	}
}

func TestMoreThanARebootIsNoProofOfFsync(t *testing.T) {
	for name, change := range map[string]func(*loneBroker){
		"restored metadata": func(b *loneBroker) {
			b.must(vfs.WriteFile(b.disk, "/d/"+producerIDFile, []byte("999\n"), 0o644))
		},
		"an announced restore": func(b *loneBroker) { b.must(b.disk.Remove("/d/" + layout.BootFile)) },
		"an inherited log": func(b *loneBroker) {
			for _, name := range []string{layout.BootFile, sessionFile, generationFile} {
				b.must(b.disk.RemoveAll("/d/" + name))
			}
		},
		"missing committed records": func(b *loneBroker) {
			b.must(vfs.WriteFile(b.disk, "/d/"+layout.RecoveryPointFile, []byte("0\n1\nt 0 2\n"), 0o644))
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := startLoneBroker(t, map[string]string{"flush.messages": "1"})
			b.cutPower()
			b.tearLastWrite()
			change(b)
			check := func(when string) {
				b.start()
				b.logs.Tick(time.Now())
				if s := b.state(); !slices.Contains(s.Unverified, 1) || len(s.Fsynced) > 0 {
					t.Fatalf("%s: state = %+v, want broker 1 unverified and none fsynced", when, s)
				}
			}
			check("at first")
			b.cutPower()
			b.tearLastWrite()
			check("after another power loss")
		})
	}
}

func TestAPowerLossDuringADeletionIsNoLoss(t *testing.T) {
	for _, replicas := range [][]int32{{1}, {1, 2, 3}} {
		for _, requested := range []bool{true, false} {
			b := startLoneBroker(t, nil)
			topic := znode.Topic{Partitions: map[int32]znode.Assignment{0: {Replicas: replicas}}}
			_, err := b.member.zk.Set(t.Context(), znode.TopicPath("t"), topic.Encode(), zookeeper.AnyVersion)
			b.must(err)
			if requested {
				_, _, err = b.member.zk.Create(t.Context(), znode.DeleteTopicPath("t"), nil, zookeeper.Persistent)
				b.must(err)
			}
			b.must(b.logs.Delete(partition))
			b.must(b.logs.SyncDeletions())
			b.cutPower()
			b.start()
			if entry, reported := b.member.Losses().Reported(partition); reported == requested {
				t.Errorf("replicas %v, deletion requested: %t; the loss is %+v", replicas, requested, entry)
			}
		}
	}
}

var fsyncAll = map[string]string{"log.flush.visible.topics": ".*"}

// crash stops the broker and keeps its page cache.
func (b *loneBroker) crash() {
	after := b.disk.CrashClone(vfs.KillProcess, nil)
	b.stop()
	b.disk = after
}

// Without the proof, the election of a longer log from outside the ISR would report a loss.
func TestALogThatFsyncsAllKeepsItsProofThroughACrashInAWrite(t *testing.T) {
	b := startLoneBrokerWith(t, fsyncAll, nil)
	b.crash()
	b.tearLastWrite()
	b.start()
	if s := b.state(); !slices.Contains(s.Unverified, 1) || !slices.Contains(s.Fsynced, 1) {
		t.Errorf("state = %+v, want broker 1 unverified and fsynced", s)
	}
}

func TestOnlyALogThatWasCreatedCanBeLost(t *testing.T) {
	unborn := wire.TopicPartition{Topic: "t", Partition: 1}
	for name, stop := range map[string]func(*loneBroker){
		"a clean stop": (*loneBroker).stop, "a crash": (*loneBroker).crash, "a power loss": (*loneBroker).cutPower,
		"a clean stop and a power loss": func(b *loneBroker) {
			b.stop()
			b.must(b.disk.SyncDir("/d")) // which makes the names durable, but not the contents
			b.disk, b.bootID = b.disk.CrashClone(vfs.LoseUnsynced, nil), "next"
		},
	} {
		for _, sameDirs := range []bool{true, false} {
			b := startLoneBrokerWith(t, fsyncAll, nil)
			b.stop()
			b.start() // which lists the first partition

			sole := znode.Assignment{Replicas: []int32{1}}
			topic := znode.Topic{Partitions: map[int32]znode.Assignment{0: sole, 1: sole}}
			_, err := b.member.zk.Set(t.Context(), znode.TopicPath("t"), topic.Encode(), zookeeper.AnyVersion)
			b.must(err)
			state := znode.PartitionState{Leader: 1, ISR: []int32{1}}
			_, _, err = b.member.zk.CreateRecursive(t.Context(), znode.StatePath("t", 1), state.Encode(), zookeeper.Persistent)
			b.must(err)

			stop(b)
			b.must(b.disk.RemoveAll("/d/t-0"))
			if !sameDirs {
				session, err := vfs.ReadFile(b.disk, "/d/"+sessionFile, 4096)
				b.must(err)
				b.must(vfs.WriteFile(b.disk, "/d/"+sessionFile, bytes.Replace(session, []byte("listed.in=/d"), []byte("listed.in=/d,/e"), 1), 0o600))
			}
			b.start()

			_, removedLost := b.member.Losses().Reported(partition)
			_, unbornLost := b.member.Losses().Reported(unborn)
			if !removedLost || unbornLost == sameDirs {
				t.Errorf("after %s, with the same log.dirs: %t: the removed log is reported: %t, the one that was never created: %t",
					name, sameDirs, removedLost, unbornLost)
			}
		}
	}
}

// Kafka raises no generation. If it has created the log, only the order in ZooKeeper shows that a copy is older.
func TestALogThatWasAssignedAfterACleanStopCanBeLost(t *testing.T) {
	b := startLoneBrokerWith(t, fsyncAll, nil)
	b.stop()
	b.start()
	b.stop()

	later := wire.TopicPartition{Topic: "later"}
	b.openLogs()
	topic := znode.Topic{Partitions: map[int32]znode.Assignment{0: {Replicas: []int32{1}}}}
	_, _, err := b.member.zk.CreateRecursive(t.Context(), znode.TopicPath(later.Topic), topic.Encode(), zookeeper.Persistent)
	b.must(err)
	state := znode.PartitionState{Leader: 1, ISR: []int32{1}}
	_, _, err = b.member.zk.CreateRecursive(t.Context(), znode.StatePath(later.Topic, 0), state.Encode(), zookeeper.Persistent)
	b.must(err)
	b.must(b.member.Join(t.Context(), b.logs))

	if _, reported := b.member.Losses().Reported(later); !reported {
		t.Error("the missing log is not reported, want a possible loss")
	}
}

// corruptLastRecord acknowledges a record that no checkpoint covers yet, fails, and then damages the record.
func (b *loneBroker) corruptLastRecord(fail func(*loneBroker)) {
	b.t.Helper()
	builder := record.NewBuilder(record.BatchOptions{})
	builder.Append(0, nil, bytes.Repeat([]byte("x"), 200))
	batch, err := builder.Build()
	b.must(err)
	log, _ := b.logs.Log(partition)
	_, err = log.AppendFollower(batch)
	b.must(err)
	fail(b)

	f, err := b.disk.OpenFile("/d/t-0/00000000000000000000.log", os.O_WRONLY, 0o644)
	b.must(err)
	_, err = f.WriteAt([]byte("y"), int64(len(batch)/2))
	b.must(errors.Join(err, f.Sync(), f.Close()))
}

// With the proof, a majority of such replicas would be elected at once, although an absent one still has the record.
func TestAnInterruptedStartupThatCutACorruptRecordLeavesNoProofOfFsync(t *testing.T) {
	failures := map[string]func(*loneBroker){"a crash": (*loneBroker).crash, "a power loss": (*loneBroker).cutPower}
	for first, fail := range failures {
		for second, interrupt := range failures {
			t.Run(first+" and "+second, func(t *testing.T) {
				b := startLoneBrokerWith(t, fsyncAll, nil)
				b.corruptLastRecord(fail)
				b.openLogs() // which truncates the log
				interrupt(b)
				b.start()

				if log, _ := b.logs.Log(partition); log.EndOffset() != 0 {
					t.Fatalf("end offset = %d, want 0", log.EndOffset())
				}
				if s := b.state(); !slices.Contains(s.Unverified, 1) || slices.Contains(s.Fsynced, 1) {
					t.Errorf("state = %+v, want broker 1 unverified, and not fsynced", s)
				}
			})
		}
	}
}
