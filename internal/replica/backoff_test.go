package replica

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type logLines chan string

func (l logLines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

func TestFetchWithoutProgressBacksOffAndLogs(t *testing.T) {
	for name, fault := range map[string]func(*scripted){
		"error code":                  func(s *scripted) { s.reject = wire.KafkaStorageError },
		"out of range, but within it": func(s *scripted) { s.reject = wire.OffsetOutOfRange },
		"incomplete batch":            func(s *scripted) { s.batches[0] = s.batches[0][:len(s.batches[0])-1] },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScripted(t)
				s.append(1, "a")
				fault(s)
				m := followingOn(t, vfs.NewMem(), "/d", s, config.LatestIBP, "replica.fetch.backoff.ms", "1000")
				lines := make(logLines, 100)
				m.events = logburst.New(slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelWarn})), 10)
				began, fetches := time.Now(), 0
				s.lead(m, 0)
				s.untilFetches(func(*kmsg.FetchRequest) bool { fetches++; return fetches == 20 })
				if took := time.Since(began); took < 10*time.Second {
					t.Errorf("20 fetches took %v, want at least 10s", took)
				}
				if n := len(lines); n != 1 || !strings.Contains(<-lines, "retrying with backoff") {
					t.Errorf("%d warnings, want one about the retries", n)
				}
			})
		})
	}
}
