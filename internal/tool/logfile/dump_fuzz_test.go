package logfile

import (
	"io"
	"os"
	"path/filepath"
	"runtime/metrics"
	"strings"
	"testing"

	"barnabas/internal/operation/coordinatorlog"
	"barnabas/internal/protocol/record"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Whatever a record of a coordinator's topic holds, its text takes memory in
// proportion to it.
func FuzzCoordinatorsRecords(f *testing.F) {
	names, err := filepath.Glob("../../coordinator/*/testdata/kafka-*.log")
	if err != nil || len(names) == 0 {
		f.Fatalf("seed files = %v, %v; want at least 1", names, err)
	}
	for _, name := range names {
		set, err := os.ReadFile(name)
		if err == nil {
			err = record.Each(set, 0, func(_ record.Batch, r *record.Record) error { f.Add(r.Key, r.Value); return nil })
		}
		if err != nil {
			f.Fatal(err)
		}
	}
	long := kmsg.NewTxnMetadataValue()
	long.Topics = []kmsg.TxnMetadataValueTopic{{Topic: strings.Repeat("t", 30_000), Partitions: make([]int32, 8_000)}}
	key := kmsg.TxnMetadataKey{TransactionalID: "t"}
	f.Add(key.AppendTo(nil), long.AppendTo(nil))
	allocated := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		for _, decode := range []decoder{coordinatorlog.DumpOffsets, coordinatorlog.DumpTransactions} {
			before := allocated()
			_, _, _ = decode(&record.Record{Key: key, Value: value})
			if n := allocated() - before; n > uint64(len(key)+len(value))*1024+2<<20 {
				t.Fatalf("%d bytes allocated for a record of %d", n, len(key)+len(value))
			}
		}
	})
}

// Whatever a file holds, dump-log and check-log get to its end.
func FuzzFiles(f *testing.F) {
	const source, base = "../../storage/testdata/kafka-3.9.1/mixed-0", "00000000000000000000"
	kinds := []string{".log", ".index", ".timeindex", ".txnindex", ".snapshot"}
	for i, kind := range kinds {
		names, err := filepath.Glob(source + "/*" + kind)
		if err != nil {
			f.Fatal(err)
		}
		for _, name := range names {
			b, err := os.ReadFile(name)
			if err != nil {
				f.Fatal(err)
			}
			f.Add(b, uint8(i))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte, kind uint8) {
		dir := filepath.Join(t.TempDir(), "mixed-0")
		if err := os.CopyFS(dir, os.DirFS(source)); err != nil {
			t.Fatal(err)
		}
		name := filepath.Join(dir, base+kinds[int(kind)%len(kinds)])
		if err := os.WriteFile(name, b, 0o644); err != nil {
			t.Fatal(err)
		}
		call := func() *cli.Call { return &cli.Call{Context: t.Context(), Out: io.Discard, Err: io.Discard} }
		_ = DumpLogCommand().Execute(call(), []string{"--print-data-log", "--files", name})
		_ = CheckLogCommand().Execute(call(), []string{"--log-dirs", dir})
	})
}
