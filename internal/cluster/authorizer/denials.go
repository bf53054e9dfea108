package authorizer

import (
	"strings"
	"sync/atomic"
	"time"

	"barnabas/internal/security/acl"
	"barnabas/internal/sys/logburst"
)

// Denied clients retry in tight loops and choose the resource names, so the log
// is limited in each interval: one line per distinct denial, with caps per
// subject and in total.
const (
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
	total      atomic.Int64
	suppressed atomic.Int64 // since the last line
	distinct   logburst.Limiter[Denial]
	bySubject  logburst.Limiter[acl.Subject]
	overall    logburst.Limiter[struct{}]
}

func newDenialLog() *denialLog {
	l := new(denialLog)
	l.bySubject.Burst, l.overall.Burst = denialsPerSubject, denialsInTotal
	return l
}

// Denied counts a denial and logs it, subject to the rate limit.
func (a *Authorizer) Denied(d Denial, now time.Time) {
	a.denials.total.Add(1)
	d.Groups = nil // each login has its own, so a client that reconnects would escape the limits
	if len(d.Name) > maxLoggedName {
		d.Name = strings.ToValidUTF8(d.Name[:maxLoggedName], "") + "..."
	}
	if !a.denials.allow(d, now) {
		a.denials.suppressed.Add(1)
		return
	}
	args := []any{"principal", d.Principal, "host", d.Host, "operation", d.Operation.String(),
		"resource", acl.Pattern{Resource: d.Resource, Type: acl.Literal, Name: d.Name}.String(), "api", d.API}
	if suppressed := a.denials.suppressed.Swap(0); suppressed > 0 {
		args = append(args, "suppressed", suppressed)
	}
	a.log.Info("authorization denied", args...)
}

// Denials returns the number of denials since startup, logged or not.
func (a *Authorizer) Denials() int64 { return a.denials.total.Load() }

func (l *denialLog) allow(d Denial, now time.Time) bool {
	// Suppressed denials stay out of distinct, which one client could otherwise fill.
	if l.bySubject.Exhausted(d.Subject, now) || l.overall.Exhausted(struct{}{}, now) {
		return false
	}
	_, ok := l.distinct.Allow(d, now)
	if ok {
		_, ok = l.bySubject.Allow(d.Subject, now)
	}
	if ok {
		_, ok = l.overall.Allow(struct{}{}, now)
	}
	return ok
}
