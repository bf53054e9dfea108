package origin

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestFileIDSurvivesChangesButNotALink(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	id := func(path string) string {
		id, err := FileID(vfs.OS, path)
		must(t, err)
		return id
	}
	must(t, os.WriteFile(path, nil, 0o600))
	first := id(path)
	must(t, os.WriteFile(path, []byte("changed"), 0o600))
	must(t, os.Chmod(path, 0o640))
	must(t, os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)))
	must(t, os.Link(path, path+".link"))
	if id(path) != first || id(path+".link") == first {
		t.Errorf("file id = %s, id of the link = %s; want %s kept, and another for the link", id(path), id(path+".link"), first)
	}
}

func TestAPartitionHasTheIDOfItsDisk(t *testing.T) {
	sys := t.TempDir()
	must(t, os.MkdirAll(sys+"/nvme0n1/nvme0n1p1", 0o700))
	must(t, os.WriteFile(sys+"/nvme0n1/wwid", []byte("eui.1"), 0o600))
	must(t, os.WriteFile(sys+"/nvme0n1/nvme0n1p1/partition", []byte("1"), 0o600))
	must(t, os.Symlink("nvme0n1/nvme0n1p1", sys+"/259:1"))
	for name, want := range map[string]string{"nvme0n1": "eui.1", "259:1": "eui.1", "0:40": ""} {
		if got := deviceID(sys + "/" + name); got != want {
			t.Errorf("%s has the id %q, want %q", name, got, want)
		}
	}
}
