package logfile

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// consequences say what a broker does for each action of a plan.
var consequences = map[manifest.Action]string{
	manifest.Serve:      "a broker repairs it from another replica",
	manifest.Accept:     "a broker serves it",
	manifest.Inspect:    "a broker repairs it from another replica",
	manifest.Restore:    "a broker copies it from another replica",
	manifest.Skip:       "a broker serves the log without it",
	manifest.Quarantine: "a broker quarantines it",
	manifest.Remove:     "a broker removes it",
	manifest.Lose:       "the log ends before it",
}

// plan reports how a partition directory differs from its manifest, and what a broker would do.
func (k *checker) plan(dir string) {
	firstEpoch := int64(-1)
	data, _ := os.ReadFile(filepath.Join(dir, "leader-epoch-checkpoint")) // the other checks report errors
	if lines, err := checkpoint.Lines(data); err == nil && len(lines) > 0 {
		_, _ = fmt.Sscanf(lines[0], "%d %d", new(int32), &firstEpoch)
	}

	a, err := segment.Assess(vfs.OS, dir, manifest.Directory{
		Start:      max(k.checkpointed(dir, "log-start-offset-checkpoint"), 0),
		Cleaned:    k.checkpointed(dir, "cleaner-offset-checkpoint"),
		FirstEpoch: firstEpoch,
	})
	switch name := filepath.Join(dir, manifest.FileName); {
	case err != nil:
		k.unreadable(dir, err)
		return
	case a.Corrupt != nil:
		k.bad(name, "%v; a broker imports the log as it is", a.Corrupt)
	case a.Manifest != nil && !a.Owned:
		k.note(dir, "another broker or release has loaded the log last; a broker imports it")
	}

	for _, s := range a.Steps {
		report := k.bad
		harmless := s.Action == manifest.Remove || s.Action == manifest.Skip || s.State == manifest.Optional
		if harmless || (s.Action == manifest.Accept && !s.Shortened) || (s.Action == manifest.Lose && s.Base == s.End) {
			report = k.note
		}
		if s.Action == manifest.Serve && !a.Matches(s) {
			s.Reason = "its batch headers differ from the manifest"
		}
		if s.Reason != "" {
			report(filepath.Join(dir, fmt.Sprintf("%020d.log", s.Base)), "%s; %s", s.Reason, consequences[s.Action])
		}
	}
}

// checkpointed returns a partition's entry in a checkpoint of its log directory, or -1.
func (k *checker) checkpointed(dir, file string) int64 {
	dir, _ = filepath.Abs(dir) // so that "." has a name; it has been listed
	name := filepath.Join(filepath.Dir(dir), file)
	if k.checkpoints[name] == nil {
		data, _ := os.ReadFile(name) // the other checks report errors
		offsets, _ := checkpoint.ParseOffsets(data)
		k.checkpoints[name] = map[string]int64{}
		for tp, offset := range offsets {
			k.checkpoints[name][tp.String()] = offset
		}
	}
	if offset, ok := k.checkpoints[name][filepath.Base(dir)]; ok {
		return offset
	}
	return -1
}

// quarantine lists what a broker has kept in a partition or log directory.
func (k *checker) quarantine(dir string) {
	entries, _ := os.ReadDir(dir) // the other checks report errors
	for _, e := range entries {
		name := filepath.Join(dir, e.Name())
		switch is, expires := layout.IsQuarantined(e.Name()); {
		case e.IsDir() && strings.Contains(e.Name(), ".stray-"):
			k.note(name, "quarantined log; kept until you delete it")
		case is && expires:
			k.note(name, "quarantined, %d bytes; it expires", sizeOf(e))
		case is:
			k.note(name, "quarantined, %d bytes; it may be a last copy, and is kept until you delete it", sizeOf(e))
		}
	}
}

func sizeOf(e fs.DirEntry) int64 {
	if info, err := e.Info(); err == nil {
		return info.Size()
	}
	return 0
}
