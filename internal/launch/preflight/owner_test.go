package preflight

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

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
		dir := t.TempDir()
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
	}
}

func writeOwned(t *testing.T, path string, uid, gid int, mode fs.FileMode) {
	t.Helper()
	for _, err := range []error{os.WriteFile(path, nil, mode), os.Chmod(path, mode), os.Chown(path, uid, gid)} {
		if err != nil {
			t.Fatal(err)
		}
	}
}
