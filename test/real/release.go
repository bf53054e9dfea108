package real

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// The commits of the releases whose interfaces and data must keep working.
const (
	FirstRelease  = "ccdf6f1ffe92aef61ee8d322487fc7740e4d7186"
	LatestRelease = "5f1b6a0be1920418d2210110aa8e9325b6c45168"
)

var buildingRelease sync.Mutex

// Release returns the source tree and the binary of the first release.
func Release(t testing.TB) (source, binary string) {
	t.Helper()
	return ReleaseAt(t, FirstRelease)
}

// ReleaseAt returns the source tree and the binary of the release at a commit. It builds
// them from git history once and keeps them in the cache.
func ReleaseAt(t testing.TB, commit string) (source, binary string) {
	t.Helper()
	buildingRelease.Lock()
	defer buildingRelease.Unlock()
	source = filepath.Join(Cache(), "release-"+commit[:7])
	binary = filepath.Join(source, "barnabas")
	if _, err := os.Stat(binary); err == nil {
		return source, binary
	}
	git := need(t, "git", "git")
	top := strings.TrimSpace(Run(t, time.Minute, exec.Command(git, "rev-parse", "--show-toplevel")))
	archive, err := exec.Command(git, "-C", top, "archive", commit).Output()
	if err != nil {
		t.Fatalf("git archive %s: %v; in a shallow clone, run git fetch --unshallow", commit, err)
	}
	if err := os.MkdirAll(Cache(), 0o755); err != nil {
		t.Fatal(err)
	}
	tmp, err := os.MkdirTemp(Cache(), "release-tmp-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(tmp)
	untar := exec.Command("tar", "-x", "-C", tmp)
	untar.Stdin = bytes.NewReader(archive)
	Run(t, time.Minute, untar)
	Run(t, 20*time.Minute, exec.Command("go", "build", "-C", tmp, "-buildvcs=false", "-o", "barnabas", "./cmd/barnabas"))
	if err := os.Rename(tmp, source); err != nil && !os.IsExist(err) { // another test package may be first
		t.Fatal(err)
	}
	return source, binary
}

// RestartAs is Restart with another binary, as in an upgrade or a rollback.
func (b *BarnabasBroker) RestartAs(t testing.TB, binary string) {
	t.Helper()
	b.binary = binary
	b.Restart(t)
}
