package replica

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Recovery truncates three batches at the second. The next leader has the third only if it was committed.
func TestAFollowerThatHasCaughtUpRestoresNoUncommittedRecords(t *testing.T) {
	for name, committed := range map[string]bool{"uncommitted": false, "the leader has not sent it yet": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, tp, mem := newScripted(t), wire.TopicPartition{Topic: "t"}, vfs.NewMem()
				s.epoch, s.versions = 2, []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Fetch.Int16(), MaxVersion: divergenceVersion}}
				s.append(1, "first")
				s.append(1, "corrupt")
				third := batch(t, 2, 1, "third")
				log, err := followingOn(t, mem, "/d", newScripted(t), config.LatestIBP).o.Storage.Create(tp, s.id, nil)
				if err == nil {
					_, err = log.AppendFollower(bytes.Join([][]byte{s.batches[0], s.batches[1], third}, nil))
				}
				if err != nil {
					t.Fatal(err)
				}
				mem = mem.CrashClone(vfs.KillProcess, nil)
				const segment = "/d/t-0/00000000000000000000.log"
				data, err := vfs.ReadFile(mem, segment, 1<<20)
				if err == nil {
					err = vfs.WriteFile(mem, segment, bytes.Replace(data, []byte("corrupt"), []byte("CORRUPT"), 1), 0o644)
				}
				if err != nil {
					t.Fatal(err)
				}
				if committed {
					s.throttled = third
				}
				m := followingOn(t, mem, "/d", s, config.LatestIBP)
				m.work.Go(func() { m.resumeLogs(m.ctx) })
				s.lead(m, 0)
				elapse(100 * time.Millisecond)
				wantCut := func(log *storage.Log) {
					t.Helper()
					if cut, err := log.Cut(3); err != nil || log.EndOffset() != 2 || (cut == wire.CutContinues) != committed {
						t.Errorf("the log ends at %d with cut %d, %v", log.EndOffset(), cut, err)
					}
				}
				wantCut(m.Partition(tp).log)
				log, _ = followingOn(t, mem.CrashClone(vfs.KillProcess, nil), "/d", newScripted(t), config.LatestIBP).o.Storage.Log(tp)
				wantCut(log)
			})
		})
	}
}

// The log is empty, and its .cut file has offsets 1, which is corrupt, and 2. Only the peer's second
// response shows that they share a history.
func TestAResumeReadsAheadToTheEpochOfItsOwnBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, tp, mem := newScripted(t), wire.TopicPartition{Topic: "t"}, vfs.NewMem()
		s.epoch, s.versions = 3, []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Fetch.Int16(), MaxVersion: divergenceVersion}}
		s.oneBatch = true
		s.append(1, "first")
		s.append(2, "corrupt")
		if _, err := followingOn(t, mem, "/d", newScripted(t), config.LatestIBP).o.Storage.Create(tp, s.id, nil); err != nil {
			t.Fatal(err)
		}
		mem = mem.CrashClone(vfs.KillProcess, nil)
		cut := append(bytes.Replace(s.batches[1], []byte("corrupt"), []byte("CORRUPT"), 1), batch(t, 2, 2, "third")...)
		if err := vfs.WriteFile(mem, "/d/t-0/00000000000000000001.log.0.cut", cut, 0o644); err != nil {
			t.Fatal(err)
		}
		m := followingOn(t, mem, "/d", s, config.LatestIBP)
		m.cluster.NotifyLogDirEvent = func(context.Context) {}
		apply(t, m, 7, 1, s.id, state(0, -1, 3, 1, 2))
		p := m.Partition(tp)
		if m.resumeEach(m.ctx, []*Partition{p}); p.log.EndOffset() != 3 {
			t.Errorf("the log ends at %d", p.log.EndOffset())
		}
	})
}
