package zkimport

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
)

// sharedEnsemble has a stopped cluster and a running one.
func sharedEnsemble(t *testing.T) keeper.Source {
	st, err := keeper.StateOf(map[string][]byte{
		"/kafka/stopped" + znode.ClusterIDPath:       znode.EncodeClusterID("first"),
		"/kafka/stopped" + znode.TopicPath("orders"): nil,
		"/running" + znode.ClusterIDPath:             znode.EncodeClusterID("second"),
		"/running" + znode.BrokerPath(7):             nil,
	}, time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if _, err := st.Export(dir); err != nil {
		t.Fatal(err)
	}
	return keeper.Source{Dir: dir}
}

func TestAMoveNeedsAStoppedClusterAtItsChroot(t *testing.T) {
	source := sharedEnsemble(t)
	for chroot, want := range map[string]string{
		"/":        "but at /kafka/stopped and /running",
		"/kafka":   "but at /kafka/stopped and /running",
		"/missing": "no cluster at --chroot /missing",
		"running":  "such as /kafka",
		"/running": "brokers [7] are registered",
	} {
		dir := filepath.Join(t.TempDir(), "keeper")
		_, err := Import(Options{Source: source, Dir: dir, Chroot: chroot, Notes: io.Discard})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("import of the chroot %s: error = %v, want %q", chroot, err, want)
		}
		if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: Stat of the directory after a rejected import: error = %v, want ErrNotExist", chroot, err)
		}
	}
}

func TestATakeoverNamesClustersAndBrokers(t *testing.T) {
	var notes strings.Builder
	if _, err := Import(Options{Source: sharedEnsemble(t), Dir: t.TempDir(), Notes: &notes}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"cluster first at /kafka/stopped, last changed at 2020-01-02T03:04:05Z, with 1 topic: orders",
		"Brokers [7] are registered at /running",
		"--chroot /kafka/stopped",
	} {
		if !strings.Contains(notes.String(), want) {
			t.Errorf("the notes of the takeover lack %q:\n%s", want, &notes)
		}
	}
}

func TestEachMoveAddsAnID(t *testing.T) {
	source := sharedEnsemble(t)
	for _, chroot := range []string{"/kafka/stopped", "", "/"} {
		dir := t.TempDir()
		if _, err := Import(Options{Source: source, Dir: dir, Chroot: chroot, Notes: io.Discard}); err != nil {
			t.Fatal(err)
		}
		source = keeper.Source{Dir: dir}
	}
	st, err := source.Read()
	if err != nil {
		t.Fatal(err)
	}
	ids, err := znode.DecodeMoves(st.Data(znode.MovesPath))
	if err != nil || len(ids) != 2 || ids[0] == ids[1] {
		t.Errorf("after two moves and a takeover: %v, %v", ids, err)
	}
}

func TestARepeatedMoveWarnsOfTheEarlierImport(t *testing.T) {
	o := Options{Source: sharedEnsemble(t), Dir: t.TempDir(), Chroot: "/kafka/stopped", Notes: io.Discard}
	if _, err := Import(o); err != nil {
		t.Fatal(err)
	}
	_, err := Import(o)
	if err == nil || !strings.Contains(err.Error(), "it may be stale") {
		t.Errorf("the second import: %v", err)
	}
}

func TestACopyInsideAnEarlierCopyIsRejected(t *testing.T) {
	for nested, wantRejected := range map[string]bool{
		"zk-data/version-2/snapshot.9":   true,
		"version-2/version-2/snapshot.9": true,
		"logs/version-2/log.1":           false, // a dataLogDir
	} {
		source := sharedEnsemble(t)
		if err := os.CopyFS(source.Dir, fstest.MapFS{nested: {}}); err != nil {
			t.Fatal(err)
		}

		_, err := Import(Options{Source: source, Dir: t.TempDir(), Chroot: "/kafka/stopped", Notes: io.Discard})
		if !wantRejected && err != nil {
			t.Errorf("with %s: error = %v, want none", nested, err)
		}
		if wantRejected && !strings.Contains(fmt.Sprint(err), "holds a second store") {
			t.Errorf("with %s: error = %v, want one about a second store", nested, err)
		}
	}
}

func TestFilesFromBeforeTheRecordedMoveAreRejected(t *testing.T) {
	logDir := t.TempDir()
	files := fstest.MapFS{"meta.properties": {}, ".barnabas_move": {Data: []byte("earlier\n")}}
	if err := os.CopyFS(logDir, files); err != nil {
		t.Fatal(err)
	}

	for name, o := range map[string]Options{
		"a move":                 {Dir: logDir + "/barnabas.keeper/", Chroot: "/kafka/stopped"},
		"a takeover":             {Dir: logDir + "/barnabas.keeper"},
		"a move to another disk": {Dir: t.TempDir(), LogDir: logDir, Chroot: "/kafka/stopped"},
	} {
		o.Source = sharedEnsemble(t)
		o.Notes = io.Discard
		if _, err := Import(o); !strings.Contains(fmt.Sprint(err), "they lack its id earlier") {
			t.Errorf("%s: error = %v, want one about the missing id", name, err)
		}
	}
}
