package zookeeper

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"barnabas/internal/zk/jute"
)

// Defaults of Options.
const (
	DefaultSessionTimeout = 18 * time.Second // zookeeper.session.timeout.ms of Kafka
	DefaultConnectTimeout = 10 * time.Second
	// DefaultMaxRequest is the default jute.maxbuffer of a ZooKeeper server.
	DefaultMaxRequest = 0xfffff
	// DefaultMaxFrame is Kafka 3.9's jute.maxbuffer for its client.
	DefaultMaxFrame = 4 << 20
)

// defaultPort is for servers of a connect string that name none.
const defaultPort = "2181"

// ErrConnect is wrapped by New's error for an invalid connect string.
var ErrConnect = errors.New("zookeeper: bad connect string")

// Auth is one identity that is added to the session on each connection.
type Auth struct {
	Scheme string // "digest"
	Data   []byte // for digest: user:password
}

// DigestAuth is the identity of a user under the digest scheme.
func DigestAuth(user, password string) Auth {
	return Auth{"digest", []byte(user + ":" + password)}
}

// Options configure a Client. Only Connect is required.
type Options struct {
	// Connect is "host:port,host:port/chroot". A chroot that is missing is
	// made at the first connection.
	Connect string
	// Standalone says that the server has no ensemble, so Barrier needs no quorum.
	Standalone bool
	// BatchSize is how many nodes GetManySmall reads with one request. It reads fewer one
	// by one. With 0 it never batches, and no server is asked for its version.
	BatchSize int
	// HasMultiRead says that every server has multiRead, so none is asked for its version.
	HasMultiRead bool
	// SessionTimeout is the requested timeout; Client.SessionTimeout returns the
	// negotiated one.
	SessionTimeout time.Duration
	// ConnectTimeout bounds one attempt on one address, handshake included. So
	// does the session timeout divided by the number of addresses.
	ConnectTimeout time.Duration
	// Dial makes a connection to host:port; nil: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Resolve looks up a server's addresses before each attempt. If it is nil,
	// a custom Dial receives names unresolved, and the default one uses DNS.
	Resolve func(ctx context.Context, host string) ([]string, error)
	// TLS returns the configuration for a server; nil: plaintext.
	TLS func(host string) *tls.Config
	// SASL authenticates each connection; nil: none.
	SASL SASL
	// RequireSASL makes a server without SASL an error instead of a warning.
	RequireSASL bool
	// SessionID and Password reattach to an existing session. If it has expired, the
	// client starts in the expired state.
	SessionID int64
	Password  []byte
	// Auth is sent on each connection before anything else.
	Auth []Auth
	// ACL gives the ACL of a node that is created without one; nil:
	// world-open.
	ACL func(path string) []jute.ACL
	// MaxRequest bounds a request and MaxFrame a reply, in bytes.
	MaxRequest, MaxFrame int
	// Logger gets one line for each connect and disconnect; nil: none.
	Logger *slog.Logger
}

func (o *Options) fill() {
	if o.SessionTimeout <= 0 {
		o.SessionTimeout = DefaultSessionTimeout
	}
	if o.ConnectTimeout <= 0 {
		o.ConnectTimeout = DefaultConnectTimeout
	}
	if o.MaxRequest <= 0 {
		o.MaxRequest = DefaultMaxRequest
	}
	if o.MaxFrame <= 0 {
		o.MaxFrame = DefaultMaxFrame
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.ACL == nil {
		world := jute.WorldACL()
		o.ACL = func(string) []jute.ACL { return world }
	}
	if o.Dial == nil && o.Resolve == nil {
		o.Resolve = net.DefaultResolver.LookupHost
	}
	if o.Dial == nil {
		dialer := net.Dialer{}
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) }
	}
}

// parseConnect splits a connect string as org.apache.zookeeper's ConnectStringParser
// does. It shuffles the servers to spread clients over the ensemble.
func parseConnect(connect string) (servers []string, chroot string, err error) {
	hosts := connect
	if i := strings.IndexByte(connect, '/'); i >= 0 {
		hosts, chroot = connect[:i], connect[i:]
		if chroot == "/" {
			chroot = ""
		} else if err := ValidatePath(chroot); err != nil {
			return nil, "", fmt.Errorf("%w: %q is not a valid path", ErrConnect, chroot)
		}
	}

	for host := range strings.SplitSeq(hosts, ",") {
		if host = strings.TrimSpace(host); host == "" {
			continue
		}
		name, port, err := net.SplitHostPort(host)
		if err != nil {
			name, port = strings.Trim(host, "[]"), defaultPort
			if strings.Contains(name, ":") && !strings.HasPrefix(host, "[") {
				return nil, "", fmt.Errorf("%w: %q is not host:port", ErrConnect, host)
			}
		}
		if name == "" || port == "" {
			return nil, "", fmt.Errorf("%w: %q is not host:port", ErrConnect, host)
		}
		servers = append(servers, net.JoinHostPort(name, port))
	}
	if len(servers) == 0 {
		return nil, "", fmt.Errorf("%w: no server in %q", ErrConnect, connect)
	}

	rand.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	return servers, chroot, nil
}
