package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

func TestSurveyDistrustsOnlyDirectoriesThatMayHaveLostWrites(t *testing.T) {
	for name, tc := range map[string]struct {
		files    map[string]string
		bootID   string
		distrust bool
	}{
		"killed process":            {map[string]string{layout.BootFile: "a\n"}, "a", false},
		"clean shutdown and reboot": {map[string]string{layout.BootFile: "a\n", layout.CleanFile: ""}, "b", false},
		"power loss":                {map[string]string{layout.BootFile: "a\n"}, "b", true},
		"crash without boot ids":    {nil, "", true},
		"corrupt checkpoint":        {map[string]string{layout.CleanFile: "", layout.HighWatermarkFile: "junk"}, "a", true},
	} {
		dir := t.TempDir()
		for file, text := range tc.files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(strings.Replace(text, "a\n", pageCacheID(vfs.OS, dir, "a"), 1)), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		s, err := TakeSurvey(vfs.OS, []string{dir}, tc.bootID)
		if reason := s.distrusted[dir]; err != nil || (reason != "") != tc.distrust {
			t.Errorf("%s: reason to distrust = %q, %v; want one: %t", name, reason, err, tc.distrust)
		}
	}
}

func TestAPowerLossCostsNothingIfEachRecordWasSyncedFirst(t *testing.T) {
	each, lazy := topicConfig(t, "flush.messages", "1"), topicConfig(t)
	for name, tc := range map[string]struct {
		before, then, after *config.Topic
		trusted, kafka      bool
	}{
		"always":                    {each, each, each, true, false},
		"set after unsynced writes": {lazy, each, each, false, false},
		"set while it was down":     {lazy, lazy, each, false, false},
		"removed and set again":     {each, lazy, each, false, false},
		"Kafka has run since":       {each, each, each, false, true},
		"removed at the last":       {each, each, lazy, false, false},
	} {
		mem, c := vfs.NewMem(), newClock()
		m := open(t, options(t, mem, c))
		l := create(t, m, tc.before)
		appendPlain(t, l, 1, 0, "v")
		must(t, l.Flush())
		m.Tick(c.Now())
		appendPlain(t, l, 1, 0, "v")
		l.SetConfig(tc.then)
		m.Tick(c.Now())
		after := mem.CrashClone(vfs.LoseUnsynced, nil)
		must(t, m.Close())
		if tc.kafka {
			must(t, vfs.WriteFile(after, "/d/"+layout.HighWatermarkFile, []byte("0\n1\nt 0 0\n"), 0o644))
		}

		o := options(t, after, c)
		o.BootID, o.Topic = "next boot", func(string) *config.Topic { return tc.after }
		survey, err := TakeSurvey(after, o.Dirs, o.BootID)
		must(t, err)
		m = open(t, o)
		if loss := survey.Loss(m, tp0, wire.UUID{}); (loss.Reason == "") != tc.trusted {
			t.Errorf("%s: loss = %+v, want the log trusted: %t", name, loss, tc.trusted)
		}
		must(t, m.Close())
	}
}
