//go:build interop

package tools

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDeleteKey(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.WithRegistry(), fixture.With("log.cleaner.backoff.ms=100",
		"backup.encryption.secret=0123456789abcdef", "backup.storage.root="+t.TempDir()))
	for name, test := range map[string]func(*testing.T, fixture.User){
		"in any partition": deleteKeysAnywhere, "in any form": deleteEncodedKeys, "mistakes": deleteKeysByMistake,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c.In(t))
		})
	}
}

// deleteKeysAnywhere scatters the keys as no partitioner would, and lets compaction show what is erased.
func deleteKeysAnywhere(t *testing.T, u fixture.User) {
	const name, partitions = "customers", 4
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	u.CreateTopic(name, partitions, "cleanup.policy=compact")
	k := u.Client()
	for key := range 5 {
		for range 3 {
			u.Send(k, name, random.Int32N(partitions), fmt.Sprintf("%d=erased", key), fmt.Sprintf("0%d=kept", key))
		}
	}
	// A tombstone that is aborted deletes nothing.
	u.Send(k, name, 0, "5=erased")
	aborting := u.Client(kgo.TransactionalID("aborting"))
	fixture.Check(t, aborting.BeginTransaction())
	u.SendRecords(aborting, &kgo.Record{Topic: name, Key: []byte("5")})
	fixture.Check(t, aborting.EndTransaction(u.Context(), kgo.TryAbort))

	u.Succeeds("topics delete-key customers 0 --dry-run", `would delete the key "0" from partition`)
	fixture.Lacks(t, u.Run("consume customers"), "null")
	for key := range 6 {
		u.Succeeds(fmt.Sprint("topics delete-key customers ", key), "Deleted the key", "no deadline", "max.compaction.lag.ms=1d", "backup about 14d")
	}
	u.Succeeds("topics delete-key customers 0", "no current value")

	u.Run("configs set customers max.compaction.lag.ms=1 --yes")
	u.Succeeds("topics delete-key customers 0 -o json", `"partitions":[]`, "1ms old")
	u.Eventually(func() error {
		for p := range int32(partitions) {
			u.Send(k, name, p, "other=record")
		}
		if output := u.Run("consume customers"); strings.Contains(output, "erased") {
			return fmt.Errorf("the topic has %q, want no deleted value", output)
		}
		return nil
	})
	for key := range 5 {
		u.Succeeds(fmt.Sprintf("consume customers --where key=0%d", key), "kept")
	}
}

func deleteEncodedKeys(t *testing.T, u fixture.User) {
	u.CreateTopic("encoded", 2, "cleanup.policy=compact")
	schema := filepath.Join(t.TempDir(), "key.avsc")
	fixture.Check(t, os.WriteFile(schema, []byte(`"string"`), 0o600))
	u.Await("schemas register encoded-key -f "+schema, "has id 1")
	const framed, integer = "\x00\x00\x00\x00\x01\x06zoe", "\x00\x00\x00\x00\x00\x00\x00\x07"
	u.Send(u.Client(), "encoded", 0, "zoe=plain", `"zoe"=another`, integer+"=number")
	u.Send(u.Client(), "encoded", 1, framed+"=avro")

	u.Succeeds("topics delete-key encoded zoe", "partitions encoded-0, encoded-1")
	u.Exits(1, "topics delete-key encoded 7", "No record", "--key-format")
	u.Succeeds("topics delete-key encoded 7 --key-format integer", "partition encoded-0")
	fixture.Equal(t, u.Read("encoded", 0)[3:], "3:zoe=", "4:"+integer+"=")
	fixture.Equal(t, u.Read("encoded", 1)[1:], "1:"+framed+"=")
}

func deleteKeysByMistake(t *testing.T, u fixture.User) {
	u.CreateTopic("events", 1)
	u.Produce("events", "a=1")
	u.CreateTopic("empty", 1, "cleanup.policy=compact")
	for line, want := range map[string]string{
		"events a": "not compacted", "evnts a": "Did you mean events?", "empty": "key is missing", "empty a b": "Unexpected argument",
		"empty a": "No record", "empty a --key-format integer": "not valid", "__consumer_offsets a": "internal topic",
	} {
		u.Exits(1, "topics delete-key "+line, want)
	}
	u.Exits(1, "topics delete-key events a", `--where 'key = "a"'`)
	u.Succeeds("topics delete-key empty a --if-exists", "no current value")
	fixture.Equal(t, u.Read("events", 0), "0:a=1")
}
