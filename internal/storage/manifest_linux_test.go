package storage

import (
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/config"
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

// chownedFS gives all files the same change time, as chown -R or a copy with times can.
type chownedFS struct{ vfs.FS }

type chownedInfo struct{ fs.FileInfo }

func (chownedInfo) Sys() any { return &syscall.Stat_t{Ctim: syscall.NsecToTimespec(1 << 62)} }

func (f chownedFS) Stat(name string) (fs.FileInfo, error) {
	info, err := f.FS.Stat(name)
	if err == nil {
		info = chownedInfo{info}
	}
	return info, err
}

// Kafka has merged two segments, and was killed before any checkpoint.
func TestNewFileTimesDoNotHideAnInterruptedCompaction(t *testing.T) {
	for command, apply := range map[string]func(*vfs.Mem) vfs.FS{
		"chown -R": func(mem *vfs.Mem) vfs.FS { return chownedFS{mem} },
		"cp -r": func(mem *vfs.Mem) vfs.FS {
			for name := range list(t, mem, part) {
				must(t, mem.SetModTime(filepath.Join(part, name), time.Unix(1<<31, 123456789)))
			}
			return mem
		},
	} {
		t.Run(command, func(t *testing.T) {
			r := filledReplica(t)
			must(t, r.m.Close())
			second := readFile(t, r.fs, segmentFile(40))
			r.overwrite(20, second[len(second)/2:])
			removeMatching(t, r.fs, offsetName(40, ".*"), offsetName(20, ".*index"))
			remove(t, r.fs, filepath.Join("/d", cleanFile))
			o := options(t, apply(r.fs), r.c)
			o.Topic = func(string) *config.Topic { return topicConfig(t, "cleanup.policy", "compact") }
			r.m = open(t, o)
			r.l, _ = r.m.Log(tp0)
			r.scrub()
			r.wantDamage("")
		})
	}
}
