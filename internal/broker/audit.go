package broker

import (
	"time"

	"barnabas/internal/sys/audit"
)

// auditFlushTimeout bounds the wait of a shutdown for a log that is stalled.
const auditFlushTimeout = 2 * time.Second

// openAudit precedes all that serves requests, so the log is flushed after those have ended.
func (b *Broker) openAudit() {
	if !b.config.Load().Bool("audit.log.enable") {
		return
	}
	b.audit = audit.New(audit.Options{
		Logger: b.log,
		Node:   func() int32 { return b.config.Load().ID() },
		// A client can change this level, and must not be able to silence the audit log with it.
		AtAnyLevel: b.level != nil,
	})
	b.onClose("audit log", func() error {
		b.audit.Flush(auditFlushTimeout)
		return nil
	})
}

// ownPrincipal implements api.Broker.OwnPrincipal.
func (b *Broker) ownPrincipal() string {
	l := b.security.Listener(b.config.Load().InterBrokerListener())
	if l == nil {
		return ""
	}
	return l.OwnPrincipal()
}
