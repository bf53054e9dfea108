package security

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
)

// Listener is the security of one listener: TLS, SASL and principal mapping. A
// nil Listener is a plaintext one.
type Listener struct {
	protocol config.Protocol
	serve    *tls.Config                  // hands each handshake the current settings
	tls      atomic.Pointer[tlsSettings]  // nil without TLS
	sasl     atomic.Pointer[saslSettings] // nil without SASL
	rejected atomic.Pointer[error]        // why the last reload left tls as it was; nil if it did not

	first, repeated outcomes // of authentications and re-authentications
}

func usesTLS(p config.Protocol) bool  { return p == config.SSL || p == config.SASLSSL }
func usesSASL(p config.Protocol) bool { return p == config.SASLPlaintext || p == config.SASLSSL }

func newListener(endpoint config.Listener) *Listener {
	l := &Listener{protocol: endpoint.Protocol}
	if usesTLS(l.protocol) {
		l.serve = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			return l.tls.Load().server.GetConfigForClient(hello)
		}}
	}
	return l
}

// load reports whether all settings were loaded. TLS and SASL are replaced
// separately: an unreadable key store must not keep a revoked password valid.
func (l *Listener) load(b *builder) bool {
	start := len(b.errs)
	if usesTLS(l.protocol) {
		l.loadTLS(b)
	}
	if before := len(b.errs); usesSASL(l.protocol) {
		if s := b.sasl(l.sasl.Load()); len(b.errs) == before {
			l.sasl.Store(s)
		}
	}
	b.ok(b.all.CheckListenerClasses(b.listener.Name))
	return len(b.errs) == start
}

func (l *Listener) loadTLS(b *builder) {
	start := len(b.errs)
	t := b.tls()
	if old := l.tls.Load(); old != nil && t != nil {
		b.checkRenewal(old, t) // or an unrelated change would load a file that was rejected
	}
	if len(b.errs) > start {
		l.rejected.Store(new(errors.Join(b.errs[start:]...)))
		return
	}

	l.tls.Store(t)
	l.rejected.Store(nil)
}

// Protocol returns the listener's security protocol.
func (l *Listener) Protocol() config.Protocol {
	if l == nil {
		return config.Plaintext
	}
	return l.protocol
}

// OnlySCRAM reports whether every client needs a SCRAM credential.
func (l *Listener) OnlySCRAM() bool {
	return usesSASL(l.Protocol()) && !slices.ContainsFunc(l.sasl.Load().names, func(name string) bool { return loginModule(name) != scramModule })
}

// TLS returns the configuration to serve connections with, or nil without TLS.
func (l *Listener) TLS() *tls.Config {
	if l == nil {
		return nil
	}
	return l.serve
}

// Session starts the authentication of a new connection. It returns nil if the
// listener has no SASL.
func (l *Listener) Session() *Session {
	if !usesSASL(l.Protocol()) {
		return nil
	}
	return &Session{listener: l}
}

// CertificatePrincipal returns the principal of a completed TLS handshake, or ""
// if there is no client certificate or SASL decides. After an error the
// connection must be closed.
func (l *Listener) CertificatePrincipal(state tls.ConnectionState) (string, error) {
	if usesSASL(l.protocol) || len(state.PeerCertificates) == 0 {
		return "", nil
	}
	user, err := l.tls.Load().rules.user(keystore.SubjectName(state.PeerCertificates[0]))
	if err != nil {
		return "", err
	}
	return userPrefix + user, nil
}

// report collects the problems of a configuration.
type report struct {
	errs     []error
	warnings []config.Warning
}

// err joins the problems. Mechanisms that share a file report the same one.
func (r *report) err() error {
	return errors.Join(slices.CompactFunc(r.errs, func(a, b error) bool { return a.Error() == b.Error() })...)
}

// builder reads the settings of one listener. It continues after a problem, so
// that all of them are reported.
type builder struct {
	m        *Manager
	all      *config.Broker
	own      *config.Broker // with the listener's overrides applied
	listener config.Listener
	*report
}

// ok records err, if there is one, and reports whether there was none.
func (b *builder) ok(err error) bool {
	if joined, is := err.(interface{ Unwrap() []error }); is && strings.Contains(err.Error(), "\n") {
		for _, e := range joined.Unwrap() {
			b.ok(e)
		}
	} else if err != nil {
		b.errs = append(b.errs, fmt.Errorf("listener %s: %w", b.listener.Name, err))
	}
	return err == nil
}

func (b *builder) fail(format string, args ...any) { b.ok(fmt.Errorf(format, args...)) }

func (b *builder) warn(text string) {
	b.warnings = append(b.warnings, config.Warning{Text: "listener " + b.listener.Name + ": " + text})
}

// interBroker reports whether brokers connect to each other on this listener.
func (b *builder) interBroker() bool {
	return b.listener.Name == b.all.InterBrokerListener() || b.listener.Name == b.all.ControlPlaneListener()
}

// admitsNodes reports whether this is an inter-broker listener, or the one that nodes reach the quorum on.
func (b *builder) admitsNodes() bool {
	q := b.all.Quorum()
	return b.interBroker() || q != nil && b.listener.Name == q.ListenerName
}
