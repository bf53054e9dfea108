package authorizer

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"barnabas/internal/sys/logburst"
)

func TestOneClientCannotFloodTheDenialLog(t *testing.T) {
	var log strings.Builder
	a, now := &Authorizer{denials: newDenialLog(), log: slog.New(slog.NewTextHandler(&log, nil))}, time.Unix(0, 0)
	quiet := Denial{Principal: "User:quiet"}
	a.Denied(quiet, now)
	for i := range 5000 {
		a.Denied(Denial{Principal: "User:noisy", Name: fmt.Sprint(i, strings.Repeat("x", 3000))}, now)
	}
	for _, at := range []time.Time{now, now.Add(logburst.Interval)} {
		a.Denied(quiet, at)
	}
	text := log.String()
	if strings.Count(text, "noisy") != denialsPerSubject || strings.Count(text, "quiet") != 2 ||
		!strings.Contains(text, "suppressed=4901") || len(text) > 100_000 || a.Denials() != 5003 {
		t.Errorf("%d denials, %d bytes of log, ending in %s", a.Denials(), len(text), text[len(text)-500:])
	}
}
