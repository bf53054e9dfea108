package simulation

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/bucket/memory"
	"barnabas/internal/protocol/wire"
)

// These tests are about what a deletion waits for, and what it may delete after that wait.

// failPuts makes the store reject the objects whose keys contain a text.
func (x backedUp) failPuts(part string) {
	x.w.backups.SetFaults(func(op memory.Op, key string) memory.Fault {
		if op == memory.Put && strings.Contains(key, part) {
			return memory.Fault{Err: errors.New("the store is full")}
		}
		return memory.Fault{}
	})
}

// withQuietTopic runs a script once a topic has three records that the backup lacks. The controller does not lead it.
func withQuietTopic(t *testing.T, script func(backedUp) error) {
	onBackedUpCluster(t, func(x backedUp) error {
		leader, _ := x.others()
		if !x.create("quiet", 1, leader) || !x.backUpNow(nil) {
			return errReported
		}
		if err := x.writeFiller("quiet", 3, 10); err != nil {
			return err
		}
		return script(x)
	})
}

func (x backedUp) expectBounds(topic string, wantStart, wantEnd int64) error {
	if start, end, _ := x.bounds(topic); start != wantStart || end != wantEnd {
		return fmt.Errorf("offsets of %s = [%d, %d), want [%d, %d)", topic, start, end, wantStart, wantEnd)
	}
	return nil
}

func TestADeletionThatTheBackupLacksIsRejectedInTimeWithTheCause(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(backedUp)
		cause   string
		within  time.Duration
	}{
		"a store that hangs": {func(x backedUp) { x.slowChunksOf("quiet", time.Hour) }, ".", 21 * time.Second},
		"no snapshot":        {func(x backedUp) { x.failPuts("/snapshots/") }, "the backup is failing: .*the store is full", 7 * time.Second},
		"no chunk":           {func(x backedUp) { x.failPuts("/topics/") }, "quiet-0: .*the store is full", 7 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withQuietTopic(t, func(x backedUp) error {
				c.prepare(x)
				purge := func() error { return x.deleteRecordsBelow("quiet", -1) }
				for _, remove := range []func() error{purge, func() error { return x.deleteTopics("quiet") }} {
					began := time.Now()
					err := remove()
					if took := time.Since(began); !errors.Is(err, errNotBackedUp) || took > c.within ||
						!regexp.MustCompile(c.cause).MatchString(err.Error()) {
						return fmt.Errorf("deletion = %v after %v, want a rejection with %q within %v", err, took, c.cause, c.within)
					}
				}

				// Neither is carried out later.
				wait(x.ctx, time.Minute)
				return x.expectBounds("quiet", 0, 3)
			})
		})
	}
}

func TestADeadStoreDelaysNoDeletionThatNeedsNoBackup(t *testing.T) {
	withQuietTopic(t, func(x backedUp) error {
		leader, _ := x.others()
		for _, topic := range []string{"scratch", "job-repartition"} {
			if !x.create(topic, 1, leader) || x.writeFiller(topic, 3, 10) != nil {
				return errReported
			}
		}
		x.failPuts("")

		forced := withoutBackup(recordsDeletion("quiet", 2))
		return errors.Join(
			x.deleteRecordsBelow("scratch", -1), x.deleteRecordsBelow("job-repartition", -1), x.deleteTopics("scratch", "job-repartition"),
			x.deleteRecordsBelow("quiet", 0), x.sendDeletion(leader, forced), x.expectBounds("quiet", 2, 3),
			x.deleteRecordsBelow("quiet", 2), x.deleteWithoutBackup("quiet"),
		)
	})
}

// duringTheWait runs a step while a deletion waits for a slow upload, and returns the results of both.
func (x backedUp) duringTheWait(remove, step func() error) (removeErr, stepErr error) {
	x.slowChunksOf("quiet", 4*time.Second)
	var removing sync.WaitGroup
	removing.Go(func() { removeErr = remove() })
	wait(x.ctx, time.Second)
	stepErr = step()
	removing.Wait()
	return removeErr, stepErr
}

func TestAPurgeSparesTheRecordsThatArriveDuringItsWait(t *testing.T) {
	withQuietTopic(t, func(x backedUp) error {
		leader := x.leader(wire.TopicPartition{Topic: "quiet"})
		request := recordsDeletion("quiet", -1)
		request.TimeoutMillis = 1000 // which does not limit the wait
		purgeErr, writeErr := x.duringTheWait(
			func() error { return x.sendDeletion(leader, request) },
			func() error { return x.writeFiller("quiet", 2, 10) })
		return errors.Join(purgeErr, writeErr, x.expectBounds("quiet", 3, 5))
	})
}

// Clients retry NOT_LEADER_OR_FOLLOWER. With the offset -1, the retry would also delete the records that have arrived meanwhile.
func TestAPurgeWhoseLeaderChangesIsRetriedOnlyWithAnExplicitOffset(t *testing.T) {
	for offset, want := range map[int64]error{3: wire.NotLeaderOrFollower, -1: errNotBackedUp} {
		t.Run(fmt.Sprint("offset ", offset), func(t *testing.T) {
			withQuietTopic(t, func(x backedUp) error {
				leader, next := x.others()
				purgeErr, err := x.duringTheWait(
					func() error { return x.sendDeletion(leader, recordsDeletion("quiet", offset)) },
					func() error {
						x.failPuts("/snapshots/")
						if !x.reassignTo("quiet", next, leader) {
							return errReported
						}
						return nil
					})
				if !errors.Is(purgeErr, want) {
					err = errors.Join(err, fmt.Errorf("purge = %v, want %v", purgeErr, want))
				}
				return errors.Join(err, x.expectBounds("quiet", 0, 3))
			})
		})
	}
}

func TestADeletionSparesATopicThatTakesTheNameDuringItsWait(t *testing.T) {
	for _, kind := range []string{"topic", "records"} {
		t.Run(kind, func(t *testing.T) {
			withQuietTopic(t, func(x backedUp) error {
				leader := x.leader(wire.TopicPartition{Topic: "quiet"})
				remove := func() error { return x.deleteTopics("quiet") }
				if kind == "records" {
					remove = func() error { return x.sendDeletion(leader, recordsDeletion("quiet", -1)) }
				}

				removeErr, err := x.duringTheWait(remove, func() error {
					if err := x.deleteWithoutBackup("quiet"); err != nil {
						return err
					}
					wait(x.ctx, time.Second) // until its znodes are gone
					if !x.create("quiet", 1, leader) {
						return errReported
					}
					return x.writeFiller("quiet", 5, 10)
				})
				if removeErr == nil {
					err = errors.Join(err, errors.New("the first deletion succeeded, want an error for a topic that is gone"))
				}
				return errors.Join(err, x.expectBounds("quiet", 0, 5))
			})
		})
	}
}

func TestPurgesInALoopCauseFewSnapshots(t *testing.T) {
	withQuietTopic(t, func(x backedUp) error {
		const seconds, burst = 15, 10
		snapshots := func() (n int) {
			for _, key := range x.w.backups.Keys() {
				n += strings.Count(key, "/snapshots/")
			}
			return n
		}

		before := snapshots()
		for began := time.Now(); time.Since(began) < seconds*time.Second; {
			if err := errors.Join(x.writeFiller("quiet", 1, 10), x.deleteRecordsBelow("quiet", -1)); err != nil {
				return err
			}
		}

		// A round for a deletion can be followed by one that completes the cut.
		if got, most := snapshots()-before, 2*(burst+seconds+1); got > most {
			return fmt.Errorf("snapshots in %d s = %d, want at most %d", seconds, got, most)
		}
		return nil
	})
}
