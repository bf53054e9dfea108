package storage

import (
	"io/fs"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
)

// replacedFS gives one file the times of a cleaner's output.
type replacedFS struct {
	vfs.FS
	name string
}

type replacedInfo struct{ fs.FileInfo }

func (replacedInfo) Sys() any {
	return &syscall.Stat_t{Ctim: syscall.NsecToTimespec(time.Now().Add(time.Hour).UnixNano())}
}

func (f replacedFS) Stat(name string) (fs.FileInfo, error) {
	info, err := f.FS.Stat(name)
	if err == nil && name == f.name {
		info = replacedInfo{info}
	}
	return info, err
}

// Kafka merges segments group by group, and checkpoints only at the end of a pass.
func TestAnInterruptedCompactionByKafkaIsNoDamage(t *testing.T) {
	for policy, want := range map[string]string{"compact": "", "delete": "20-39 40-59"} {
		r := filledReplica(t)
		must(t, r.m.Close())
		must(t, vfs.WriteFile(r.fs, segmentFile(20), nil, 0o644))
		remove(t, r.fs, segmentFile(40))
		r.m = open(t, options(t, replacedFS{r.fs, segmentFile(20)}, r.c))
		r.l, _ = r.m.Log(tp0)
		r.l.SetConfig(topicConfig(t, "cleanup.policy", policy))
		must(t, r.l.ready())
		r.wantDamage(want)
	}
}
