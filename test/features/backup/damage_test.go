//go:build interop

package backup

import (
	"os"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func flipByte(t *testing.T, file string) {
	data, err := os.ReadFile(file)
	fixture.Check(t, err)
	data[len(data)-1] ^= 1
	fixture.Check(t, os.WriteFile(file, data, 0o600))
}

func TestBadObjectsCostOnlyTheirRecordsOnRequest(t *testing.T) {
	c, b, root := single(t, "backup.verify.bytes.per.day=0")
	store := []string{secret, "backup.storage.root=" + root}
	from := " --from " + fixture.PropertiesFile(t, store...)
	c.Run("topics create --topic t")
	k := c.Client(kgo.TransactionalID("tx"), kgo.TransactionTimeout(10*time.Minute))
	c.Produce("t", "a=oldest", "b=oldest")
	takeSnapshot(c.User)
	c.Produce("t", "c=kept")
	fixture.Check(t, k.BeginTransaction())
	c.Send(k, "t", 0, "d=aborted")
	takeSnapshot(c.User)
	fixture.Check(t, k.EndTransaction(c.Context(), kgo.TryAbort)) // the next commit must not pass for this marker
	c.Read("t", 0)
	c.Produce("t", "e=lost")
	takeSnapshot(c.User)
	fixture.Check(t, k.BeginTransaction())
	c.Send(k, "t", 0, "f=committed")
	fixture.Check(t, k.EndTransaction(c.Context(), kgo.TryCommit))
	c.Read("t", 0)
	takeSnapshot(c.User)
	c.Produce("t", "g=newest")
	takeSnapshot(c.User)
	b.Kill()
	fixture.Contains(t, c.Run("backup verify"+from), "is intact")
	objects := chunks(root)
	if len(objects) != 5 {
		t.Fatalf("chunks in the backup = %v, want 5", objects)
	}
	flipByte(t, objects[0])
	fixture.Check(t, os.Remove(objects[2]))
	flipByte(t, objects[4])
	c.Fails("backup verify"+from, "3 bad objects", "t-0, offsets 0 to 1", "offsets 4 to 5: the object is missing")

	// A drill gets stuck, and its own backup must not be taken for the original's.
	drill := fixture.Start(t, 1, fixture.With(store...))
	stuck := real.Start(t, "restore", drill.Command("restore"))
	stuck.UntilRunning(time.Minute, "the problem", func() bool { return strings.Contains(stuck.Output(), "is corrupt") })
	stuck.Kill()
	drill.Run("backup now")
	fixture.Contains(t, drill.Run("backup list"), "was itself being restored")

	fresh := fixture.Start(t, 1)
	for _, u := range []fixture.User{fresh.User, drill.User} {
		output := u.Fails("restore --skip-bad-objects"+from, "t-0 lacks offsets 0 to 1", "t-0 lacks offsets 8 to 8",
			"lacks offsets 4 to 5, whose object is missing or corrupt; the transactions that were open there are aborted",
			"from offset 3", "not exact", "stale keys")
		fixture.Lacks(t, output, "It is a consistent cut")
		u.Produce("t", "h=new")
	}
	fresh.Node(1).Kill()
	fresh.Start(fresh.Node(1))
	for _, u := range []fixture.User{fresh.User, drill.User} {
		fixture.Equal(t, u.Read("t", 0), "2:c=kept", "6:f=committed", "9:h=new")
	}
}

func TestCorruptObjectIsFoundAndCopiedAgain(t *testing.T) {
	c, b, root := single(t)
	verify := "backup verify --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)
	c.Run("topics create --topic t")
	c.Produce("t", "a=1")
	takeSnapshot(c.User)
	b.Stop()
	flipByte(t, chunks(root)[0])
	b.Restart(t) // a new controller sweeps at once
	c.Await(verify, "is intact")
	c.Run("restore --topic t --as u")
	fixture.Equal(t, c.Read("u", 0), "0:a=1")
}
