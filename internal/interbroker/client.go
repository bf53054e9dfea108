package interbroker

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
)

// Options are the arguments of [New].
type Options struct {
	Cluster     peer.Cluster
	BrokerID    int32
	BrokerEpoch func() int64
	Config      *config.Dynamic
	Metadata    *metadata.Cache
	// Controller returns this broker's controller, active or not. It is first
	// called when a request is sent.
	Controller func() *controller.Controller
	// Dialer returns the transport, including TLS and SASL, to the named
	// listener of other brokers.
	Dialer func(listener string) peer.Dialer
	// Identified, optional, is called whenever another broker has been identified.
	// It must not block.
	Identified func(broker int32, isBarnabas bool)
	Logger     *slog.Logger
}

// Client sends a broker's requests to other brokers. It is safe for concurrent use.
type Client struct {
	o   Options
	ctx context.Context

	link        controllerLink
	identities  identities
	verifier    *verifier
	markerConns markerConns

	lastAuthWarning atomic.Int64 // Unix nanoseconds
}

// New returns a client that connects on demand. Its background work ends with
// ctx; Close must be called afterwards.
func New(ctx context.Context, o Options) *Client {
	c := &Client{o: o, ctx: ctx}
	c.link.c, c.identities.c = c, c
	c.verifier = newVerifier(c)
	c.markerConns.byBroker = map[int32]*peer.Conn{}
	return c
}

// Run identifies the live brokers for AllBarnabas until the context of New ends.
func (c *Client) Run() { c.identities.run(c.ctx) }

// AllBarnabas reports whether every live broker has identified itself as Barnabas.
func (c *Client) AllBarnabas() bool { return c.identities.all() }

// Close closes the connections. Requests in flight fail.
func (c *Client) Close() {
	c.link.Close()
	c.verifier.Close()
	c.markerConns.mu.Lock()
	defer c.markerConns.mu.Unlock()
	c.markerConns.closed = true
	for _, conn := range c.markerConns.byBroker {
		conn.Close()
	}
}

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// controlListener is the listener of other brokers that the controller's
// requests, and those to the controller, go to.
func controlListener(c *config.Broker) string {
	if name := c.ControlPlaneListener(); name != "" {
		return name
	}
	return c.InterBrokerListener()
}

// clientID is the client id of requests to other brokers, as in Kafka.
func (c *Client) clientID() string { return strconv.Itoa(int(c.o.BrokerID)) }

// Cluster returns the peer.Options.Cluster of this broker's connections.
func (c *Client) Cluster() peer.Cluster { return c.o.Cluster }

// Route leads to the inter-broker listener of other brokers.
func (c *Client) Route() peer.Route {
	return peer.Route{Cluster: c.o.Cluster, Address: c.Address, Dialer: c.Dialer()}
}

// optionsFor returns the usual options of a connection whose client id names its purpose.
func (c *Client) optionsFor(purpose string) peer.Options {
	return peer.Options{
		ClientID: "broker-" + c.clientID() + "-" + purpose,
		Timeout:  c.o.Config.Load().Duration("request.timeout.ms"),
	}
}

// controlConn returns a new connection to or from the controller. It sets the client id and
// the timings of o.
func (c *Client) controlConn(broker int32, o peer.Options) *peer.Conn {
	conf := c.o.Config.Load()
	o.ClientID = c.clientID()
	o.Timeout = conf.Duration("controller.socket.timeout.ms")
	o.MaxPause = controlPause
	route := peer.Route{
		Cluster: c.o.Cluster,
		Address: func(id int32) (string, bool) { return c.addressOn(id, controlListener(c.o.Config.Load())) },
		Dialer:  c.DialerTo(controlListener(conf)),
	}
	return route.To(broker, o)
}

// Dialer connects to the inter-broker listener of other brokers.
func (c *Client) Dialer() peer.Dialer { return c.DialerTo(c.o.Config.Load().InterBrokerListener()) }

// DialerTo connects to the named listener of other brokers.
func (c *Client) DialerTo(listener string) peer.Dialer { return loggingDialer{c.o.Dialer(listener), c} }

// loggingDialer logs TLS and SASL failures, which retries do not fix, at most
// once per authWarningInterval.
type loggingDialer struct {
	peer.Dialer
	c *Client
}

const authWarningInterval = 10 * time.Second

func (d loggingDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	nc, err := d.Dialer.Dial(ctx, address)
	if errors.Is(err, peer.ErrUnsafe) && ctx.Err() == nil {
		last, now := d.c.lastAuthWarning.Load(), time.Now().UnixNano()
		if now-last >= int64(authWarningInterval) && d.c.lastAuthWarning.CompareAndSwap(last, now) {
			d.c.o.Logger.Warn("inter-broker TLS or SASL handshake failed", "err", err)
		}
	}
	return nc, err
}

// Address returns where a live broker's inter-broker listener is.
func (c *Client) Address(id int32) (string, bool) {
	return c.addressOn(id, c.o.Config.Load().InterBrokerListener())
}

func (c *Client) addressOn(id int32, listener string) (string, bool) {
	if e := c.o.Metadata.Cluster().Endpoint(id, listener); e != nil {
		return hostPort(e.Host, e.Port), true
	}
	return "", false
}
