package logburst

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
)

type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

func TestBurstIsSummarizedPerReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := make(lines, 2000)
		l := New(slog.New(slog.NewTextHandler(out, nil)), 2)
		expect := func(want string) {
			t.Helper()
			if got := <-out; !strings.Contains(got, want) || len(got) > 1000 {
				t.Fatalf("logged %q, want a short line with %q", got, want)
			}
		}
		for i := range 1000 {
			l.Info("shrunk", "partition", "t-"+strconv.Itoa(i), "reason", "lag")
		}
		l.Info("shrunk", "partition", "u-0", "reason", "shutdown")
		expect("partition=t-0")
		expect("partition=t-1")
		expect("partition=u-0")
		expect(`similar_events=998 reason=lag including="[t-2 t-3 `)
		l.Info("shrunk", "partition", "v-0", "reason", "lag")
		expect("partition=v-0")
		if l.Flush(); len(out) > 0 {
			t.Errorf("unexpected line %q", <-out)
		}
	})
}

func TestEachCauseGetsOneLineAndEachPartitionADebugLine(t *testing.T) {
	for level, debugLines := range map[slog.Level]int{slog.LevelInfo: 0, slog.LevelDebug: 302} {
		synctest.Test(t, func(t *testing.T) {
			out := make(lines, 2000)
			l := New(slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: level})), 2)
			for i := range 300 {
				l.Count("shrunk", []any{"removed", []int32{2}}, "partition", "t-"+strconv.Itoa(i), "epoch", i)
			}
			l.Count("shrunk", []any{"removed", []int32{3}}, "partition", "u-0")
			l.Count("grown", []any{"removed", []int32{2}}, "partition", "t-0")

			if len(out) != debugLines {
				t.Fatalf("at level %v: %d lines before the window has ended, want %d", level, len(out), debugLines)
			}
			for range debugLines {
				if got := <-out; !strings.Contains(got, "level=DEBUG") || !strings.Contains(got, " partition=") {
					t.Fatalf("logged %q, want a partition's line at debug level", got)
				}
			}

			for _, want := range []string{
				"level=INFO msg=shrunk partitions=300 removed=[2] example.partition=t-0 example.epoch=0\n",
				"level=INFO msg=shrunk partitions=1 removed=[3] example.partition=u-0\n",
				"level=INFO msg=grown partitions=1 removed=[2] example.partition=t-0\n",
			} {
				if got := <-out; !strings.HasSuffix(got, want) {
					t.Errorf("logged %q, want %q", got, want)
				}
			}
			if l.Flush(); len(out) > 0 {
				t.Errorf("unexpected line %q", <-out)
			}
		})
	}
}
