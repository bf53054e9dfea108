package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/sys/vfs"
)

func TestSurveyDistrustsOnlyDirectoriesThatMayHaveLostWrites(t *testing.T) {
	for name, tc := range map[string]struct {
		files    map[string]string
		bootID   string
		distrust bool
	}{
		"killed process":            {map[string]string{bootFile: "a\n"}, "a", false},
		"clean shutdown and reboot": {map[string]string{bootFile: "a\n", cleanFile: ""}, "b", false},
		"power loss":                {map[string]string{bootFile: "a\n"}, "b", true},
		"crash without boot ids":    {nil, "", true},
		"corrupt checkpoint":        {map[string]string{cleanFile: "", highWatermarkFile: "junk"}, "a", true},
	} {
		dir := t.TempDir()
		for file, text := range tc.files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(strings.Replace(text, "a\n", pageCacheID(vfs.OS, dir, "a"), 1)), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		s, err := TakeSurvey(vfs.OS, []string{dir}, tc.bootID)
		if reason := s.distrusted[dir]; err != nil || (reason != "") != tc.distrust {
			t.Errorf("%s: reason %q, error %v", name, reason, err)
		}
	}
}
