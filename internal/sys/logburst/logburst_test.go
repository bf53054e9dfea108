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
