package authorizer

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/security/acl"
)

// Denied clients retry in tight loops and choose the resource names, so the log
// is limited in each interval: one line per distinct denial, with caps per
// subject and in total.
const (
	denialInterval    = 10 * time.Second
	denialsPerSubject = 100
	denialsInTotal    = 2000
	maxLoggedName     = 256
)

// Denial describes a denied operation.
type Denial struct {
	acl.Subject
	Operation acl.Operation
	Resource  acl.ResourceType
	Name      string
	API       string
}

type denialLog struct {
	total atomic.Int64
	mu    struct {
		sync.Mutex
		since      time.Time // start of the interval
		logged     map[Denial]bool
		bySubject  map[acl.Subject]int
		suppressed int // since the last line
	}
}

// Denied counts a denial and logs it, subject to the rate limit.
func (a *Authorizer) Denied(d Denial, now time.Time) {
	a.denials.total.Add(1)
	if len(d.Name) > maxLoggedName {
		d.Name = strings.ToValidUTF8(d.Name[:maxLoggedName], "") + "..."
	}
	suppressed, due := a.denials.due(d, now)
	if !due {
		return
	}
	args := []any{"principal", d.Principal, "host", d.Host, "operation", d.Operation.String(),
		"resource", acl.Pattern{Resource: d.Resource, Type: acl.Literal, Name: d.Name}.String(), "api", d.API}
	if suppressed > 0 {
		args = append(args, "suppressed", suppressed)
	}
	a.log.Info("authorization denied", args...)
}

// Denials returns the number of denials since startup, logged or not.
func (a *Authorizer) Denials() int64 { return a.denials.total.Load() }

func (l *denialLog) due(d Denial, now time.Time) (suppressed int, due bool) {
	m := &l.mu
	m.Lock()
	defer m.Unlock()
	if m.logged == nil || now.Sub(m.since) >= denialInterval {
		m.since, m.logged, m.bySubject = now, map[Denial]bool{}, map[acl.Subject]int{}
	}
	if m.logged[d] || len(m.logged) >= denialsInTotal || m.bySubject[d.Subject] >= denialsPerSubject {
		m.suppressed++
		return 0, false
	}
	m.logged[d] = true
	m.bySubject[d.Subject]++
	suppressed, m.suppressed = m.suppressed, 0
	return suppressed, true
}
