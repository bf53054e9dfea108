package server

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/security"
	"barnabas/internal/security/quota"
	"barnabas/internal/service/clients"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/vfs"
)

// ErrProtocol is returned by New for a listener whose security settings do not match
// its protocol.
var ErrProtocol = errors.New("TLS and SASL settings do not match the security protocol")

// Listener is a bound socket and its configuration.
type Listener struct {
	net.Listener
	Name     string             // such as PLAINTEXT or INTERNAL
	Protocol string             // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Security *security.Listener // optional with PLAINTEXT
	// InterBroker connections may exceed the broker-wide limit.
	InterBroker bool

	removed chan struct{} // closed before the server closes the socket
}

// Limits are the bounds of connections and requests; they may change while the
// server runs ([Server.SetLimits]).
type Limits struct {
	MaxRequestBytes int            // socket.request.max.bytes; 0: 100 MiB
	MaxIdle         time.Duration  // connections.max.idle.ms; 0: 10 minutes, negative: none
	MaxConnections  int            // max.connections; 0: no limit
	MaxOfListener   map[string]int // listener.name.<name>.max.connections, by the listener's name; 0 or nil: no limit
	MaxPerIP        int            // max.connections.per.ip; 0 with a nil MaxPerIPOf: no limit
	MaxPerIPOf      map[string]int // max.connections.per.ip.overrides, by address; nil: none
	CreationRates   CreationRates
	// Descriptors is the listeners' share of the open file limit; 0: unknown. If a
	// connection has to wait while that many are open, idle ones are evicted.
	Descriptors int
}

// Options are the arguments of [New]. Fields are required unless marked optional.
type Options struct {
	Listeners []Listener
	Broker    *api.Broker
	Limits    Limits         // optional
	Quotas    *quota.Manager // optional: connection rates per IP address
	Clients   *clients.Table // optional
	// Admission reports the server's limits; optional.
	Admission *admission.Controller
	// MemoryLimit is the process's, from which the budgets are derived; optional.
	MemoryLimit int64
	// QueuedBytes is queued.max.request.bytes, the memory for frames and decoded
	// requests; optional: an eighth of MemoryLimit, at most 256 MiB.
	QueuedBytes int64
	// OpenSpool creates a file for incomplete frames that vanishes when it is closed, and says
	// how large it may grow; optional: they stay in memory.
	OpenSpool func() (file vfs.File, limit int64, err error)
	// SendBuffer and ReceiveBuffer are socket.send.buffer.bytes and
	// socket.receive.buffer.bytes; 0 or less leaves them to the system.
	SendBuffer, ReceiveBuffer int
	// WatchRead runs each sendfile call on the named file, for the failure detector; optional.
	WatchRead func(name string, read func() error)
	// Stall bounds a handshake, the wait for more of an incomplete frame, and the draining
	// of a closing connection; optional: 30 s.
	Stall  time.Duration
	Logger *slog.Logger // optional
	// Metrics enables the per-request counters behind [Server.RequestStats].
	Metrics bool
	// SlowRequest is slow.request.threshold.ms; 0 logs no request.
	SlowRequest time.Duration

	brief func(*api.API) bool // tests may treat every API as brief
}

// fill sets defaults; Limits has a fill of its own. It returns ErrProtocol if a
// listener's security settings do not match its protocol.
func (o *Options) fill() error {
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Admission == nil {
		o.Admission = admission.New(o.Logger)
	}
	if o.Clients == nil {
		o.Clients = &clients.Table{}
	}
	if o.WatchRead == nil {
		o.WatchRead = func(_ string, read func() error) { _ = read() }
	}
	if o.OpenSpool == nil {
		o.OpenSpool = func() (vfs.File, int64, error) { return nil, 0, errors.ErrUnsupported }
	}
	if o.MemoryLimit <= 0 {
		o.MemoryLimit = admission.Unlimited
	}
	if o.QueuedBytes <= 0 {
		o.QueuedBytes = DefaultBudget(o.MemoryLimit)
	}
	if o.Stall <= 0 {
		o.Stall = 30 * time.Second
	}
	if o.brief == nil {
		o.brief = func(a *api.API) bool { return a.Brief }
	}

	for _, l := range o.Listeners {
		if l.Protocol != l.Security.Protocol().String() {
			return fmt.Errorf("listener %s: %w: %s", l.Name, ErrProtocol, l.Protocol)
		}
	}
	return nil
}

func (l *Limits) fill() {
	if l.MaxRequestBytes <= 0 {
		l.MaxRequestBytes = 100 << 20
	}
	if l.MaxIdle == 0 {
		l.MaxIdle = 10 * time.Minute
	}
	if l.MaxPerIP == 0 && l.MaxPerIPOf == nil {
		l.MaxPerIP = math.MaxInt32
	}
}
