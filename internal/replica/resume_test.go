package replica

import (
	"bytes"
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
