//go:build interop

package backup

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"barnabas/test/support/fixture"
)

// filesWith returns the files below a directory that contain a text.
func filesWith(t *testing.T, root, text string) (found []string) {
	fixture.Check(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error {
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(text)) { // it may be a directory, or have moved
			found = append(found, path)
		}
		return nil
	}))
	return found
}

func TestOtherUsersFindNoRecordInTheStoreOrTheLogDirectory(t *testing.T) {
	logs := filepath.Join(t.TempDir(), "new")
	c, _, root := single(t, "log.dirs="+logs, "keeper.dir="+t.TempDir())
	c.CreateTopic("packed", quiet)
	sendToAll(t, c.User, "packed", "confidential")
	takeSnapshot(c.User)
	c.Produce("packed", "alone=confidential")
	takeSnapshot(c.User)

	if len(filesWith(t, logs, "confidential")) == 0 {
		t.Fatal("the search finds no record in the logs")
	}
	fixture.Equal(t, filesWith(t, root, "confidential"))

	expectClosed := func(path string, _ fs.DirEntry, _ error) error {
		if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o007 != 0 {
			t.Errorf("mode of %s = %v, want no access for others", path, info.Mode())
		}
		return nil
	}
	fixture.Check(t, expectClosed(logs, nil, nil))
	fixture.Check(t, filepath.WalkDir(filepath.Join(root, "barnabas-backup"), expectClosed))

	c.Run("restore --topic packed --as restored")
	equalAndNotEmpty(t, c.Read("restored", 0), c.Read("packed", 0))
}

func TestABrokerWithAMistypedSecretChangesNothingInTheStore(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	c := fixture.StartOn(t, fixture.Embedded, 1, fixture.With(small(secret, "backup.storage.root="+root)...))
	c.BootstrapFrom(c.Node(1))
	takeSnapshot(c.User)
	mistyped := c.Add(2, fixture.With(secret+"x"))
	c.CreateTopicOn("t", []int32{2})
	c.Produce("t", "a=1")

	c.Await("backup now", "broker 2: its backup.encryption.secret differs")
	fixture.Equal(t, chunks(root))

	mistyped.Properties = slices.DeleteFunc(mistyped.Properties, func(p string) bool { return p == secret+"x" })
	mistyped.Stop()
	c.Start(mistyped)
	c.Await("backup now", "complete up to")
	c.Succeeds("backup verify --from "+fixture.PropertiesFile(t, secret, "backup.storage.root="+root), "is intact")
}

func TestAFileInUTF8OpensTheBackupOfItsSecret(t *testing.T) {
	t.Parallel()
	const inUTF8 = "backup.encryption.secret=0123456789abcdef-ä-à" // the last byte is a no-break space in ISO 8859-1
	for name, ofBroker := range map[string]string{
		"the same file":       inUTF8,
		"the letters as such": `backup.encryption.secret=0123456789abcdef-\u00e4-\u00e0`, // as from the environment
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := "backup.storage.root=" + t.TempDir()
			c := fixture.Start(t, 1, fixture.With(small(root, ofBroker)...))
			c.CreateTopic("t", 1)
			c.Produce("t", "a=1")
			takeSnapshot(c.User)

			for i, file := range []string{c.Node(1).File(t), fixture.PropertiesFile(t, root, inUTF8)} {
				fixture.Lacks(t, c.Succeeds("backup verify --from "+file, "is intact"), "ISO 8859-1")
				restored := fmt.Sprint("restored", i)
				c.Run("restore --topic t --as " + restored + " --from " + file)
				fixture.Equal(t, c.Read(restored, 0), "0:a=1")
			}
			c.Fails("backup list --from "+fixture.PropertiesFile(t, root, inUTF8+"x"), "is not the secret", "ISO 8859-1")
		})
	}
}
