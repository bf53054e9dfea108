package journal

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

func TestOnlyTheJournalGetsPriorities(t *testing.T) {
	for name, want := range map[string]string{
		"journal":    "<7> <6> <4> <3> <7> <6> <4> <3> <3> <3>",
		"redirected": "",
	} {
		dir := t.TempDir()
		stream := create(t, filepath.Join(dir, "journal"))
		var stat syscall.Stat_t
		if err := syscall.Stat(stream.Name(), &stat); err != nil {
			t.Fatal(err)
		}
		t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", stat.Dev, stat.Ino))

		stderr := create(t, filepath.Join(dir, name))
		out := ForLog(stderr, stderr)
		options := &slog.HandlerOptions{Level: slog.LevelDebug}
		for _, handler := range []slog.Handler{slog.NewTextHandler(out, options), slog.NewJSONHandler(out, options)} {
			for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
				slog.New(handler).Log(t.Context(), level, "two\nlines", "level", "ERROR")
			}
		}
		PrintError(stderr, "two\nlines")

		text, err := os.ReadFile(stderr.Name())
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(regexp.MustCompile(`(?m)^<\d>`).FindAllString(string(text), -1), " ")
		if lines := strings.Count(string(text), "\n"); got != want || lines != 10 {
			t.Errorf("%s: %d lines with the priorities %q, want 10 with %q", name, lines, got, want)
		}
	}
}

func create(t *testing.T, path string) *os.File {
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return file
}
