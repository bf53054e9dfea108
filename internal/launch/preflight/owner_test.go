package preflight

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

//tier:interop needs root
func TestRootLearnsWhichStoresTheBrokersUserCannotRead(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("files of other users need root")
	}
	const broker, otherGroup = 4321, 4322

	for name, c := range map[string]struct {
		dataOwner, uid, gid int
		mode                fs.FileMode
		blockers            int
	}{
		"only root":             {broker, 0, 0, 0o600, 1},
		"root's group":          {broker, 0, 0, 0o640, 1},
		"the broker's own":      {broker, broker, broker, 0o600, 0},
		"a group such as ssl":   {broker, 0, otherGroup, 0o640, 0},
		"everybody":             {broker, 0, 0, 0o644, 0},
		"a broker that is root": {0, broker, broker, 0o600, 0},
	} {
		dir := openTempDir(t)
		store := filepath.Join(dir, "server.pem")
		writeOwned(t, store, c.uid, c.gid, c.mode)
		writeOwned(t, filepath.Join(dir, "meta.properties"), c.dataOwner, c.dataOwner, 0o640)

		r := Load(Input{AnyData: true, Overrides: []string{
			"log.dirs=" + dir, "listeners=SSL://127.0.0.1:9092", "inter.broker.listener.name=SSL", "listener.name.ssl.ssl.keystore.location=" + store,
		}})
		r.Cluster = &Cluster{}
		r.checkStoresAsOwner()
		if len(r.Cluster.Blockers) != c.blockers {
			t.Errorf("%s: blockers = %v, want %d", name, r.Cluster.Blockers, c.blockers)
		}

		step := "change the owner of " + filepath.Join(dir, "meta.properties") + " to root"
		if got := fmt.Sprint(r.Cluster.Blockers); strings.Count(got, step) != c.blockers {
			t.Errorf("%s: blockers = %s, want %q in each", name, got, step)
		}
	}
}

//tier:interop needs root
func TestRootLearnsOfClosedDirectoriesAndOfTheFilesOfTheUIAndTheRegistry(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("files of other users need root")
	}
	dir := openTempDir(t)
	t.Chdir(dir)
	err := errors.Join(
		os.Mkdir("closed", 0o700),
		os.Symlink("closed/inner.pem", "link.pem"),
		os.Symlink(filepath.Join(dir, "open.pem"), "closed/out.pem"),
		os.Symlink(filepath.Join(dir, "closed/out.pem"), "through.pem"),
		os.Symlink("open.pem", "fine.pem"),
		os.Symlink("loop.pem", "loop.pem"),
		os.WriteFile("ui.properties", []byte("ssl.truststore.location=root.pem\n"), 0o644),
	)
	if err != nil {
		t.Fatal(err)
	}
	writeOwned(t, "meta.properties", 4321, 4321, 0o640)
	writeOwned(t, "root.pem", 0, 0, 0o600)
	writeOwned(t, "open.pem", 0, 0, 0o644)
	writeOwned(t, "closed/inner.pem", 0, 0, 0o644)

	expect := func(setting, want string) {
		r := Load(Input{AnyData: true, Overrides: []string{
			"log.dirs=" + dir, "ui.listen=127.0.0.1:8080", "schema.registry.listen=127.0.0.1:8081", setting,
		}})
		r.Cluster = &Cluster{}
		r.checkStoresAsOwner()
		if got := fmt.Sprint(r.Cluster.Blockers); !strings.Contains(got, want) {
			t.Errorf("%s: blockers = %s, want %q", setting, got, want)
		}
	}
	expect("ui.command.config=ui.properties", "root.pem")

	keys := []string{"ui.tls.cert.file", "ui.tls.key.file", "ui.token.file", "ui.command.config",
		"schema.registry.tls.cert.file", "schema.registry.tls.key.file"}
	for _, key := range keys {
		for path, want := range map[string]string{
			"root.pem":         "cannot read this file",
			"closed/inner.pem": "closed, so",
			"link.pem":         "closed, so",
			"through.pem":      "closed, so",
			"fine.pem":         "[]",
			"loop.pem":         "[]",
		} {
			expect(key+"="+path, want)
		}
	}
}

// openTempDir returns a directory that every user can enter.
func openTempDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(dir, 0o755), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func writeOwned(t *testing.T, path string, uid, gid int, mode fs.FileMode) {
	t.Helper()
	for _, err := range []error{os.WriteFile(path, nil, mode), os.Chmod(path, mode), os.Chown(path, uid, gid)} {
		if err != nil {
			t.Fatal(err)
		}
	}
}
