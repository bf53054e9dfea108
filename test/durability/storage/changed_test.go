//go:build interop

package storage

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A clean stop vouches for what a directory held then. Somebody may delete, cut or
// restore its files before the next start: each broker goes by what it finds.
func TestDirectoriesThatChangeAfterACleanStop(t *testing.T) {
	const records = 30
	run := func(name string, args ...string) error {
		_, err := exec.Command(name, args...).Output()
		return err
	}
	segments := func(dir string) []string {
		names, err := filepath.Glob(filepath.Join(dir, "*.log"))
		if err != nil || len(names) != 3 {
			t.Fatalf("segments = %v, %v; want 3", names, err)
		}
		return names
	}
	cut := func(name string, more int64) error {
		info, err := os.Stat(name)
		if err != nil {
			return err
		}
		size := info.Size() / 10 // ten batches each
		return os.Truncate(name, 5*size+more)
	}
	changes := []struct {
		name   string
		do     func(dir, full string) error
		filled bool  // before the stop
		end    int64 // at the next start
		lost   int64 // records below it
	}{
		{"nothing", func(string, string) error { return nil }, true, 30, 0},
		{"all files deleted", func(dir, _ string) error {
			return run("find", dir, "-type", "f", "-delete")
		}, true, 0, 0},
		{"the last segment deleted", func(dir, _ string) error {
			names := segments(dir)
			return os.Remove(names[len(names)-1])
		}, true, 20, 0},
		{"half of the last segment gone", func(dir, _ string) error {
			return cut(segments(dir)[2], 0)
		}, true, 25, 0},
		{"half of an old segment gone, and a piece of a batch", func(dir, _ string) error {
			return cut(segments(dir)[1], 100)
		}, true, 30, 5},
		{"another directory's files, with their times", func(dir, full string) error {
			id := filepath.Join(dir, "partition.metadata")
			metadata, err := os.ReadFile(id)
			if err != nil {
				return err
			}
			if err := run("rm", "-r", dir); err != nil {
				return err
			}
			if err := run("cp", "-a", full, dir); err != nil {
				return err
			}
			return os.WriteFile(id, metadata, 0o644)
		}, false, 30, 0},
		{"a high watermark beyond the end", func(dir, _ string) error {
			name := filepath.Join(filepath.Dir(dir), "replication-offset-checkpoint")
			b, err := os.ReadFile(name)
			if err != nil {
				return err
			}
			topic := filepath.Base(dir)
			topic = topic[:len(topic)-2]
			before := fmt.Appendf(nil, "%s 0 %d\n", topic, records)
			if !bytes.Contains(b, before) {
				return fmt.Errorf("%s has no %s", b, before)
			}
			return os.WriteFile(name, bytes.Replace(b, before, fmt.Appendf(nil, "%s 0 999999\n", topic), 1), 0o644)
		}, true, 30, 0},
	}
	kinds := []string{"barnabas"}
	if load.EveryVariant() { // checks the table against Kafka
		kinds = append(kinds, "3.9.1")
	}
	for _, kind := range kinds {
		w := newWorld(t)
		w.start(kind)
		for i, x := range changes {
			topic := fmt.Sprint("changed", i)
			w.create(topic, "segment.bytes", "11000")
			c := w.client(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
			for range records {
				if x.filled {
					w.produce(c, &kgo.Record{Value: make([]byte, 1000)})
				}
			}
		}
		w.stop()
		directory := func(i int) string { return filepath.Join(w.dir, fmt.Sprintf("changed%d-0", i)) }
		for i, x := range changes {
			if err := x.do(directory(i), directory(0)); err != nil {
				t.Fatalf("%v: making the change %q failed: %v", kind, x.name, err)
			}
		}
		w.start(kind)
		for i, x := range changes {
			topic := fmt.Sprint("changed", i)
			if kind != "barnabas" && x.end == 25 {
				continue // its next record gets an offset that is taken
			}
			real.Until(t, 10*time.Second, fmt.Sprintf("%s, %s: the log ends at %d", kind, x.name, x.end), func() bool {
				_, end := w.ends(topic)
				return end == x.end
			})
			w.produce(w.client(kgo.DefaultProduceTopic(topic)), &kgo.Record{Value: []byte("last")})
			if kind == "barnabas" && x.lost > 0 { // Kafka skips them silently
				real.Run(t, time.Minute, exec.Command(real.Binary(t), "accept-loss", "--bootstrap-server", w.addr, "--topic", topic, "--partition", "0", "--offsets", "15-19"))
			}
			if got := w.kcat(topic); int64(len(got)) != x.end-x.lost+1 {
				t.Errorf("%s, %s: after another record %d are read", kind, x.name, len(got))
			}
		}
		w.stop()
	}
}
