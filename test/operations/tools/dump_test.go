//go:build interop

package tools

import (
	"bytes"
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/real"
)

// What dump-log says of indexes alone is what Kafka's script says.
//
//tier:release compares the output of a command with Kafka's
func TestDumpLogChecksIndexesAsKafkasScript(t *testing.T) {
	var files []string
	for _, kind := range []string{"index", "timeindex"} {
		more, err := filepath.Glob("../../../internal/storage/testdata/kafka-3.9.1/*-0/*." + kind)
		if err != nil || len(more) == 0 {
			t.Fatalf("%s files = %v, %v; want at least 1", kind, more, err)
		}
		files = append(files, more...)
	}
	for _, flag := range []string{"--verify-index-only", "--index-sanity-check"} {
		args := []string{flag, "--max-message-size", "1000000", "--files", strings.Join(files, ",")}
		theirs := real.RunTool(t, "3.9.1", "kafka.tools.DumpLogSegments", args...)
		if ours := real.Run(t, time.Minute, exec.Command(real.Binary(t), append([]string{"dump-log"}, args...)...)); ours != theirs {
			t.Errorf("%s\nKafka's script writes\n%sours\n%s", flag, theirs, ours)
		}
	}
}

// What dump-log says of damaged files, of empty ones and of others is what Kafka's
// script says, on both streams. It tells of the faults of several files in no order:
// there is one file for each.
//
//tier:release compares the output of a command with Kafka's
func TestDumpLogOfDamagedFiles(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../../../internal/storage/testdata/kafka-3.9.1/mixed-0")); err != nil {
		t.Fatal(err)
	}
	patch := func(name, as string, do func(b []byte) []byte) {
		t.Helper()
		b, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, as), do(b), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	const base, snapshot = "00000000000000000000", "00000000000000000131.snapshot"
	patch(base+".timeindex", base+".timeindex", func(b []byte) []byte {
		b[11] ^= 1          // an offset that no batch ends with
		b[19] ^= 1          // another timestamp
		copy(b[36:], b[:8]) // it goes back
		return b
	})
	patch(base+".index", base+".index", func(b []byte) []byte { b[3] ^= 1; b[11] ^= 1; return b }) // two offsets
	patch(snapshot, "00000000000000000132.snapshot", func(b []byte) []byte { b[60] ^= 0xff; return b })
	patch(snapshot, "00000000000000000133.snapshot", func(b []byte) []byte { b[1] = 9; return b })
	patch(base+".log", "00000000000000000400.log", func(b []byte) []byte { b[16] = 7; return b }) // a format there is not
	empty := func([]byte) []byte { return nil }
	for _, kind := range []string{".log", ".index", ".timeindex", ".txnindex"} {
		patch(base+".log", "00000000000000000500"+kind, empty)
	}
	for magic := range int8(3) {
		var set []byte
		var err error
		if magic < 2 {
			set, err = record.BuildMessageSet(magic, record.None, record.Message{Timestamp: 1000, Key: []byte("gone")})
		} else {
			b := record.NewBuilder(record.BatchOptions{})
			b.Append(1000, []byte("gone"), nil)
			b.Append(1000, nil, []byte("no key"))
			b.Append(1000, []byte("\xff\xfe"), []byte("no UTF-8: \xe2\x82 \xed\xa0\x80 \xf0\x9f\x98"))
			b.Append(1000, nil, nil)
			set, err = b.Build()
		}
		if err != nil {
			t.Fatal(err)
		}
		patch(base+".log", "0000000000000000060"+string('0'+rune(magic))+".log", func([]byte) []byte { return set })
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var files []string
	for _, e := range entries {
		if strings.Contains(e.Name(), ".") { // of others Kafka's script falls over
			files = append(files, e.Name())
		}
	}
	slices.Reverse(files) // the order of what they tell of does not follow that of the files
	all := strings.Join(files, ",")
	unknownFile := regexp.MustCompile(`Ignoring unknown file (.*)`) // a warning, so it has our wording
	for _, flags := range []string{"", "--verify-index-only", "--print-data-log", "--print-data-log --skip-record-metadata"} {
		args := append(strings.Fields(flags), "--files", all)
		run := func(cmd *exec.Cmd) (string, string) {
			var out, errs bytes.Buffer
			cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &errs
			if err := cmd.Run(); err != nil {
				t.Fatalf("dumping with %q failed: %v\n%s", flags, err, errs.String())
			}
			return trimmed(out.String()), trimmed(errs.String())
		}
		quietly := []string{"--sun-misc-unsafe-memory-access=allow", "--"} // unmapping an index would draw a warning
		wantOut, wantErr := run(real.Java(t, "3.9.1", "kafka.tools.DumpLogSegments", append(quietly, args...)...))
		out, errs := run(exec.Command(real.Binary(t), append([]string{"dump-log"}, args...)...))
		if out != wantOut {
			t.Errorf("%s\nKafka's script writes\n%sours\n%s", flags, wantOut, out)
		}
		wantErr = unknownFile.ReplaceAllString(wantErr, "$1 is skipped: its extension is not that of a segment, an index or a snapshot.")
		if errs != wantErr {
			t.Errorf("%s: errors\nKafka's script writes\n%sours\n%s", flags, wantErr, errs)
		}
	}
}

// Keys and values are read by the classes that Kafka brings along; their old names
// do too.
//
//tier:release compares the output of a command with Kafka's
func TestDumpLogHasTheDecodersOfKafkasScript(t *testing.T) {
	b := record.NewBuilder(record.BatchOptions{})
	for i := range int64(3) {
		b.Append(1000+i, binary.BigEndian.AppendUint32(nil, uint32(-i)), binary.BigEndian.AppendUint64(nil, uint64(i<<40-1)))
	}
	b.Append(2000, nil, nil)
	set, err := b.Build()
	name := filepath.Join(t.TempDir(), "00000000000000000000.log")
	if err == nil {
		err = os.WriteFile(name, set, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	ours := func(args ...string) *exec.Cmd {
		return exec.Command(real.Binary(t), append([]string{"dump-log"}, args...)...)
	}
	for _, flags := range []string{
		"--key-decoder-class org.apache.kafka.tools.api.IntegerDecoder --value-decoder-class org.apache.kafka.tools.api.LongDecoder",
		"--skip-record-metadata --key-decoder-class kafka.serializer.IntegerDecoder --value-decoder-class kafka.serializer.LongDecoder",
	} {
		args := append(strings.Fields(flags), "--files", name)
		want := trimmed(real.RunTool(t, "3.9.1", "kafka.tools.DumpLogSegments", args...))
		want = regexp.MustCompile(`.* is deprecated.*\n`).ReplaceAllString(want, "")
		if got := trimmed(real.Run(t, time.Minute, ours(args...))); got != want || !strings.Contains(got, "key: -2 payload: 2199023255551") {
			t.Errorf("%s\nKafka's script writes\n%sours\n%s", flags, want, got)
		}
	}
	for flag, says := range map[string]string{
		"--value-decoder-class=com.example.StringDecoder": "no JVM", "--cluster-metadata-decoder": "kafka-dump-log.sh", "--remote-log-metadata-decoder": "kafka-dump-log.sh",
	} {
		if _, said, err := real.Try(t, time.Minute, ours(flag, "--files", name)); err == nil || !strings.Contains(said, says) {
			t.Errorf("dump-log %s = %v, %q; want a failure that says %q", flag, err, said, says)
		}
	}
}

// trimmed is a text without the spaces that end lines, and what Log4j says.
func trimmed(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "log4j:") && !strings.Contains(line, "] INFO ") {
			out.WriteString(strings.TrimRight(line, " \n") + "\n")
		}
	}
	return out.String()
}

// Who reads no further ends dump-log, which has nothing to say of it.
func TestDumpLogIntoAPipeThatCloses(t *testing.T) {
	log := filepath.Join(t.TempDir(), "00000000000000000000.log")
	one, err := os.ReadFile("../../../internal/storage/testdata/kafka-3.9.1/mixed-0/00000000000000000000.log")
	if err == nil {
		err = os.WriteFile(log, bytes.Repeat(one, 500), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	var errs bytes.Buffer
	cmd := exec.Command("sh", "-c", `"$0" dump-log --print-data-log --files "$1" | head -n 1`, real.Binary(t), log)
	cmd.Stderr = &errs
	if out, err := cmd.Output(); err != nil || !strings.HasPrefix(string(out), "Dumping ") || errs.Len() > 0 {
		t.Errorf(`dump-log into head = %q, %v with stderr %q; want only the line "Dumping ..."`, string(out), err, errs.String())
	}
}
