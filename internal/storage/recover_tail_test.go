package storage

import (
	"fmt"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// reopenFlipped writes three batches of two records, shuts down or crashes, flips a bit
// in the last batch and starts again in the same boot.
func reopenFlipped(t *testing.T, c *config.Topic, clean bool, at int, mask byte) (*Log, Loss) {
	t.Helper()
	disk := vfs.NewMem()
	o := options(t, disk, newClock())
	o.Topic = func(string) *config.Topic { return c }
	m := open(t, o)
	l := create(t, m, c)
	for range 3 {
		appendPlain(t, l, 2, 1000, "value")
	}
	name := l.segments.Active().Path()
	crashed := disk.CrashClone(vfs.KillProcess, nil)
	must(t, m.Close())
	if !clean {
		o.FS = crashed
	}
	patch(t, o.FS, name, func(b []byte) []byte { b[len(b)/3*2+at] ^= mask; return b })
	survey, err := TakeSurvey(o.FS, o.Dirs, o.BootID)
	must(t, err)
	m = open(t, o)
	t.Cleanup(func() { must(t, m.Close()) })
	l, _ = m.Log(tp0)
	must(t, l.ready())
	return l, survey.Loss(m, tp0, wire.UUID{})
}

// No checkpoint covers the newest records, although they were acknowledged.
func TestTruncationByRecoveryIsASignOfLoss(t *testing.T) {
	if _, loss := reopenFlipped(t, topicConfig(t), false, 30, 0); loss.Reason != "" {
		t.Errorf("an intact log is distrusted: %s", loss.Reason)
	}
	if l, loss := reopenFlipped(t, topicConfig(t), false, 30, 1); l.EndOffset() != 4 || loss.Reason == "" {
		t.Errorf("the log ends at offset %d, with %+v", l.EndOffset(), loss)
	}
}

func TestAFlippedOffsetOfAListedLastBatchDoesNotMoveTheLogEnd(t *testing.T) {
	for _, tc := range []struct {
		policy, indexInterval string
		clean                 bool
		at                    int
		end                   int64
	}{
		{"delete", "4096", true, 7, 6},
		{"delete", "1", true, 7, 6},
		{"compact", "4096", true, 7, 6},
		{"compact", "4096", false, 7, 14}, // a follower may have copied such a gap
	} {
		t.Run(fmt.Sprint(tc), func(t *testing.T) {
			l, _ := reopenFlipped(t, topicConfig(t, "cleanup.policy", tc.policy, "index.interval.bytes", tc.indexInterval), tc.clean, tc.at, 8)
			if l.EndOffset() != tc.end {
				t.Errorf("the log ends at offset %d, want %d", l.EndOffset(), tc.end)
			}
		})
	}
}
