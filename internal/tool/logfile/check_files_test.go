package logfile

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
)

const zero, forty, ninetySix = "00000000000000000000", "00000000000000000040", "00000000000000000096"

// checked runs check-log on a copy of what Apache Kafka wrote, after do was at it, and
// returns what it says and the batches of the repaired copy.
func checked(t *testing.T, root string, do func(dir string)) (out string, problems bool, batches []record.Batch) {
	t.Helper()
	dir, to := filepath.Join(t.TempDir(), root), filepath.Join(t.TempDir(), "to")
	if err := os.CopyFS(dir, os.DirFS("../../storage/testdata/kafka-3.9.1")); err != nil {
		t.Fatal(err)
	}
	do(dir)
	var said, again bytes.Buffer
	err := CheckLogCommand().Execute(&cli.Call{Context: t.Context(), Out: &said, Err: &said}, []string{"--log-dirs", dir, "--repair-to", to})
	if err != nil && err != cli.ErrReported {
		t.Fatalf("check-log error = %v, want none or ErrReported:\n%s", err, said.String())
	}
	if alone := CheckLogCommand().Execute(&cli.Call{Context: t.Context(), Out: &again, Err: &again}, []string{"--log-dirs", dir}); alone != err {
		t.Errorf("without --repair-to it is %v, with it %v:\n%s%s", alone, err, again.String(), said.String())
	}
	logs, _, _, lerr := listLogs(filepath.Join(to, "mixed-0"))
	if lerr != nil {
		t.Fatalf("listing the repaired copy failed: %v\n%s", lerr, said.String())
	}
	for _, name := range logs {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		sp := record.Split(b)
		for sp.Next() {
			batches = append(batches, sp.Batch())
		}
		if sp.Err() != nil {
			t.Fatalf("splitting the repaired segment %s failed: %v", name, sp.Err())
		}
	}
	for i := range batches[1:] {
		if batches[i+1].BaseOffset() <= batches[i].LastOffset() {
			t.Errorf("base offset in the copy = %d, want it above the previous batch's last, %d", batches[i+1].BaseOffset(), batches[i].LastOffset())
		}
	}
	return said.String(), err != nil, batches
}

func rename(t *testing.T, dir, from, to string) {
	t.Helper()
	for _, kind := range []string{".log", ".index", ".timeindex"} {
		if err := os.Rename(filepath.Join(dir, "mixed-0", from+kind), filepath.Join(dir, "mixed-0", to+kind)); err != nil {
			t.Fatal(err)
		}
	}
}

func write(t *testing.T, data []byte, name ...string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(name...), data, 0o644); err != nil {
		t.Fatal(err)
	}
}

// What a crash of the cleaner leaves is copied as a start would find it.
func TestCheckLogTakesTheCleanersSwapFiles(t *testing.T) {
	_, _, all := checked(t, "d", func(string) {})
	swapped := func(dir string) {
		var b []byte
		for _, base := range []string{zero, forty} {
			one, err := os.ReadFile(filepath.Join(dir, "mixed-0", base+".log"))
			if err != nil {
				t.Fatal(err)
			}
			b = append(b, one...)
			for _, kind := range []string{".log", ".index", ".timeindex"} {
				if err := os.Rename(filepath.Join(dir, "mixed-0", base+kind), filepath.Join(dir, "mixed-0", base+kind+".deleted")); err != nil {
					t.Fatal(err)
				}
			}
		}
		write(t, b, dir, "mixed-0", zero+".log.swap")
	}
	for what, do := range map[string]func(dir string){
		"the originals have gone": swapped,
		"one of them has": func(dir string) {
			swapped(dir)
			from := filepath.Join(dir, "mixed-0", forty+".log")
			if err := os.Rename(from+".deleted", from); err != nil {
				t.Fatal(err)
			}
		},
		"they count still": func(dir string) {
			write(t, []byte("half"), dir, "mixed-0", zero+".log.swap")
			write(t, []byte("half"), dir, "mixed-0", zero+".log.cleaned")
		},
	} {
		out, problems, got := checked(t, "d", do)
		if problems || len(got) != len(all) || !strings.Contains(out, ".swap: (note) ") {
			t.Errorf("%s: copied %d of %d batches, want all, with only a note on the swap file:\n%s", what, len(got), len(all), out)
		}
	}
	out, problems, got := checked(t, "d", func(dir string) { write(t, bytes.Repeat([]byte("no"), 150), dir, "mixed-0", forty+".log.swap") })
	if !problems || len(got) != len(all) || !strings.Contains(out, "incomplete compaction output") {
		t.Errorf("garbage: %d of %d batches: %s", len(got), len(all), out)
	}
}

// replaceBySwap leaves the segment at 40 only as a .swap file, which lacks its last torn bytes.
func replaceBySwap(t *testing.T, dir string, torn int) {
	t.Helper()
	name := filepath.Join(dir, "mixed-0", forty+".log")
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	write(t, data[:len(data)-torn], name+".swap")
	if err := os.Remove(name); err != nil {
		t.Fatal(err)
	}
}

func TestCheckLogDoesNotCallATornSwapFileComplete(t *testing.T) {
	_, _, all := checked(t, "d", func(string) {})
	out, problems, got := checked(t, "d", func(dir string) { replaceBySwap(t, dir, 1) })

	if !problems || !strings.Contains(out, "incomplete compaction output") || strings.Contains(out, " complete compaction output") {
		t.Errorf("problems = %t, want a problem that calls the file only incomplete:\n%s", problems, out)
	}
	if len(got) != len(all)-1 {
		t.Errorf("the copy has %d batches, want %d", len(got), len(all)-1)
	}
}

// A broker ignores a .swap file for a .cleaned file only if the source segment exists.
func TestCheckLogCopiesASwapFileWhoseSourceIsGone(t *testing.T) {
	_, _, all := checked(t, "d", func(string) {})
	out, _, got := checked(t, "d", func(dir string) {
		replaceBySwap(t, dir, 0)
		write(t, []byte("half"), dir, "mixed-0", zero+".log.cleaned")
	})

	if len(got) != len(all) {
		t.Errorf("the copy has %d batches, want %d:\n%s", len(got), len(all), out)
	}
}

// A segment of a wrong name costs no batch, and the copy is named by its batches.
func TestCheckLogRepairsAWrongBaseOffset(t *testing.T) {
	_, _, all := checked(t, "d", func(string) {})
	for _, name := range []string{"00000000000000000030", "00000000000000000050", "00000000000000000200"} {
		out, problems, got := checked(t, "d", func(dir string) { rename(t, dir, forty, name) })
		if !problems || len(got) != len(all) || !strings.Contains(out, "it begins at 40") || !strings.Contains(out, "has every whole batch;") {
			t.Errorf("%s: copied %d of %d batches, want all, with the problem \"it begins at 40\":\n%s", name, len(got), len(all), out)
		}
	}
	for _, base := range []string{zero, forty, ninetySix} { // no checksum covers a base offset: the batch goes, no other
		for _, bit := range []int{3, 5, 6, 7} {
			out, problems, got := checked(t, "d", func(dir string) {
				name := filepath.Join(dir, "mixed-0", base+".log")
				b, err := os.ReadFile(name)
				if err != nil {
					t.Fatal(err)
				}
				b[bit] ^= 1 << (bit % 8)
				write(t, b, name)
			})
			if !problems || len(got) != len(all)-1 || !strings.Contains(out, "has every whole batch but 1 ") {
				t.Errorf("%s, byte %d: %d of %d batches: %s", base, bit, len(got), len(all), out)
			}
		}
	}
	out, problems, got := checked(t, "d", func(dir string) { // one batch says less than its file's name, which lies amid a segment
		write(t, all[0], dir, "mixed-0", "00000000000000000060.log")
	})
	if !problems || len(got) != len(all) {
		t.Errorf("copied %d of %d batches, want all, with a problem:\n%s", len(got), len(all), out)
	}
	out, problems, got = checked(t, "d", func(dir string) { // twice the same
		b, err := os.ReadFile(filepath.Join(dir, "mixed-0", forty+".log"))
		if err != nil {
			t.Fatal(err)
		}
		write(t, b, dir, "mixed-0", "00000000000000000060.log")
	})
	if !problems || len(got) != len(all) || strings.Contains(out, "has every whole batch;") || !strings.Contains(out, "whose offsets do not fit") {
		t.Errorf("copied %d of %d batches, want all, with a problem on offsets that do not fit:\n%s", len(got), len(all), out)
	}
}

// An empty file does not say where the segment before it ends.
func TestCheckLogTakesNoWordFromAnEmptySegment(t *testing.T) {
	_, _, all := checked(t, "d", func(string) {})
	out, problems, got := checked(t, "d", func(dir string) { write(t, nil, dir, "mixed-0", "00000000000000000060.log") })
	if !problems || len(got) != len(all) || !strings.Contains(out, "60.log: begins at offset 60, the segment before it ends at 96") || strings.Count(out, "\n") != 3 {
		t.Errorf("copied %d of %d batches, want all, with only the overlap at offset 60 reported:\n%s", len(got), len(all), out)
	}
	_, copied, _ := strings.Cut(out, "the copy in ")
	copied, _, _ = strings.Cut(copied, " has ")
	var again bytes.Buffer
	if err := CheckLogCommand().Execute(&cli.Call{Context: t.Context(), Out: &again, Err: &again}, []string{"--log-dirs", copied}); err != nil {
		t.Error("the copy: ", again.String())
	}
}

func TestCheckLogNamesEachDamagedFile(t *testing.T) {
	for _, name := range []string{"recovery-point-offset-checkpoint", "replication-offset-checkpoint", "log-start-offset-checkpoint", "cleaner-offset-checkpoint", "meta.properties",
		"mixed-0/leader-epoch-checkpoint", "mixed-0/partition.metadata", "mixed-0/" + zero + ".timeindex", "mixed-0/" + zero + ".txnindex", "mixed-0/" + zero + ".index",
		"mixed-0/00000000000000000131.snapshot"} {
		out, problems, _ := checked(t, "d", func(dir string) { write(t, []byte("3 bytes of what is no such file"), dir, name) })
		if !problems || !strings.Contains(out, name+": ") {
			t.Errorf("check-log with a corrupt %s printed %q, want a problem that names the file", name, out)
		}
	}
	out, problems, got := checked(t, "d", func(dir string) {
		for _, kind := range []string{".log", ".index", ".timeindex", ".snapshot"} {
			if err := os.Remove(filepath.Join(dir, "mixed-0", forty+kind)); err != nil {
				t.Fatal(err)
			}
		}
	})
	if problems || len(got) == 0 || !strings.Contains(out, ninetySix+".log: (note) there are no records from offset 40 up to 96") {
		t.Errorf("problems = %t, copied batches = %d, output = %q; want a copy and only a note on offsets 40 to 96", problems, len(got), out)
	}
}

// Directories go by whatever name the file system has for them.
func TestCheckLogFindsDirectories(t *testing.T) {
	_, _, all := checked(t, "d", func(string) {})
	if out, _, got := checked(t, "d[4]*?", func(string) {}); len(got) != len(all) {
		t.Errorf("batches copied from a name with glob characters = %d, want %d:\n%s", len(got), len(all), out)
	}
	out, _, got := checked(t, "d", func(dir string) {
		real := filepath.Join(t.TempDir(), "elsewhere")
		if err := os.Rename(filepath.Join(dir, "mixed-0"), real); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(real, filepath.Join(dir, "mixed-0")); err != nil {
			t.Fatal(err)
		}
	})
	if len(got) != len(all) {
		t.Errorf("batches copied through a symbolic link = %d, want %d:\n%s", len(got), len(all), out)
	}
	out, _, _ = checked(t, "d", func(dir string) {
		held, err := vfs.OS.Lock(filepath.Join(dir, ".lock"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = held.Close() })
	})
	if !strings.Contains(out, "(note) in use by a broker") {
		t.Errorf(`output for a locked directory = %q, want "(note) in use by a broker"`, out)
	}
	to := filepath.Join(t.TempDir(), "to")
	var said bytes.Buffer
	from, err := filepath.Abs("../../storage/testdata/kafka-3.9.1/mixed-0")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(from)
	if err := CheckLogCommand().Execute(&cli.Call{Context: t.Context(), Out: &said, Err: &said}, []string{"--log-dirs", ".", "--repair-to", to}); err != nil {
		t.Fatalf("check-log of the current directory failed: %v\n%s", err, said.String())
	}
	if _, err := os.Stat(filepath.Join(to, "mixed-0", zero+".log")); err != nil {
		t.Error("the directory itself:", err)
	}
}

// What a broker would not serve is told of, and what can't be read ends no check.
func TestCheckLogNamesWhatABrokerLeavesAlone(t *testing.T) {
	_, _, all := checked(t, "d", func(string) {})
	partition := func(dir, name string) string { return filepath.Join(dir, "mixed-0", name) }
	for what, c := range map[string]struct {
		do    func(dir string) error
		says  string
		whole bool // the copy has all
	}{
		"a lost segment": {func(dir string) error { return os.Remove(partition(dir, zero+".log")) }, zero + ".log: the segment is missing", false},
		"a short name": {func(dir string) error { return os.Rename(partition(dir, forty+".log"), partition(dir, "40.log")) },
			"40.log: ignored by the broker: its name does not have 20 digits", true},
		"a directory name": {func(dir string) error {
			return os.CopyFS(filepath.Join(dir, "mixed_0"), os.DirFS(filepath.Join(dir, "mixed-0")))
		},
			"mixed_0: ignored by the broker", true},
		"a segment that can't be read": {func(dir string) error {
			return errors.Join(os.Remove(partition(dir, forty+".log")), os.Mkdir(partition(dir, forty+".log"), 0o755))
		}, forty + ".log: read ", false},
		"a meta.properties that can't be": {func(dir string) error {
			return errors.Join(os.RemoveAll(filepath.Join(dir, "meta.properties")), os.Mkdir(filepath.Join(dir, "meta.properties"), 0o755))
		}, "meta.properties: read ", true},
	} {
		out, problems, got := checked(t, "d", func(dir string) {
			if err := c.do(dir); err != nil {
				t.Fatal(err)
			}
		})
		if !problems || !strings.Contains(out, c.says) || (len(got) == len(all)) != c.whole || len(got) == 0 {
			t.Errorf("%s: copied %d of %d batches, want all: %t, and the problem %q:\n%s", what, len(got), len(all), c.whole, c.says, out)
		}
		if says := strings.Contains(out, "it lacks what could not be read"); says != (what == "a segment that can't be read") {
			t.Errorf(`%s: output = %q, want "it lacks what could not be read": %t`, what, out, !says)
		}
	}
	var twice bytes.Buffer
	const of = "../../storage/testdata/kafka-"
	if err := CheckLogCommand().Execute(&cli.Call{Context: t.Context(), Out: &twice, Err: &twice}, []string{"--log-dirs", of + "3.9.1," + of + "2.8.2"}); err != cli.ErrReported ||
		!strings.Contains(twice.String(), of+"2.8.2/mixed-0: the partition is in "+of+"3.9.1/mixed-0 too") {
		t.Errorf("check-log of a partition in two directories = %v, %q; want ErrReported and both named", err, twice.String())
	}
	moving := t.TempDir()
	if err := os.CopyFS(moving, os.DirFS(of+"2.8.2")); err != nil {
		t.Fatal(err)
	}
	write(t, nil, moving, "mixed-0", storage.CopyFile)
	if err := CheckLogCommand().Execute(&cli.Call{Context: t.Context(), Out: &twice, Err: &twice}, []string{"--log-dirs", of + "3.9.1," + moving}); err != nil {
		t.Error("a move that a crash has ended: ", twice.String())
	}
	out, _, _ := checked(t, "d", func(dir string) { write(t, nil, partition(dir, "copy.log")) })
	if !strings.Contains(out, "copy.log: (note) ignored by the broker") {
		t.Errorf("check-log output = %q, want a note that the broker ignores copy.log", out)
	}
}

// Wherever a segment is torn, the tools say so.
func TestToolsOnTornSegments(t *testing.T) {
	whole, err := os.ReadFile("../../storage/testdata/kafka-3.9.1/mixed-0/" + zero + ".log")
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "mixed-0")
	if err := os.CopyFS(dir, os.DirFS("../../storage/testdata/kafka-3.9.1/mixed-0")); err != nil {
		t.Fatal(err)
	}
	last := 0 // where the last batch begins
	for sp := record.Split(whole); sp.Next(); {
		last = sp.Position()
	}
	for cut := 1; cut < 300; cut++ {
		if cut == len(whole)-last {
			continue // what is left is whole
		}
		write(t, whole[:len(whole)-cut], dir, zero+".log")
		var out bytes.Buffer
		for _, kind := range []string{".log", ".timeindex", ".index"} {
			if err := DumpLogCommand().Execute(&cli.Call{Context: t.Context(), Out: &out, Err: &out}, []string{"--files", filepath.Join(dir, zero+kind)}); err != nil {
				t.Errorf("%d bytes truncated: dump-log of the %s file failed: %v", cut, kind, err)
			}
		}
		if !strings.Contains(out.String(), "not found in the log") {
			t.Errorf(`%d bytes truncated: dump-log output = %q, want "not found in the log"`, cut, out.String())
		}
		// The index and the next segment tell of what is missing.
		if err := CheckLogCommand().Execute(&cli.Call{Context: t.Context(), Out: &out, Err: &out}, []string{"--log-dirs", dir}); err != cli.ErrReported {
			t.Errorf("%d bytes truncated: check-log error = %v, want ErrReported", cut, err)
		}
	}
}

func TestARepairedCopySaysThatItLacksTheKeeper(t *testing.T) {
	dir := t.TempDir()
	keeper := filepath.Join(dir, "barnabas.keeper")
	if err := os.Mkdir(keeper, 0o700); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	call := &cli.Call{Context: t.Context(), Out: &said, Err: &said}
	err := CheckLogCommand().Execute(call, []string{"--log-dirs", dir, "--repair-to", t.TempDir(), "--quiet"})
	if !strings.Contains(said.String(), "the copy lacks "+keeper) {
		t.Errorf("check-log = %v, %q; want a note that the copy lacks %s", err, said.String(), keeper)
	}
}
