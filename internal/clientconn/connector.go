package clientconn

import (
	"errors"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strconv"
	"time"

	"barnabas/client"
	"barnabas/internal/config"
	"barnabas/internal/java/properties"
	"barnabas/internal/security"
	"barnabas/internal/security/mskiam"
	"barnabas/internal/sys/redial"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

// ErrNoServers means that a list of bootstrap servers is empty.
var ErrNoServers = errors.New("the list of brokers is empty")

// Config says how to reach a cluster.
type Config struct {
	Servers    string            // as in bootstrap.servers
	Properties map[string]string // of a Java client
	JVM        config.JVMOptions // supplies the JAAS file and the default key stores
	// Dial opens the connection below TLS. It is nil for plain TCP.
	Dial security.DialFunc
	// Watch is nil for a client that leaves a silent broker to its timeouts, as Kafka's scripts do.
	Watch *Watch
	// OnLost, if set, is told of each change whose response is lost. It must not block.
	OnLost func(*UnknownResultError)
}

// ReadProperties reads a client's configuration: values are trimmed and references
// to config providers resolved. "" is an empty file.
func ReadProperties(file string) (map[string]string, error) {
	if file == "" {
		return map[string]string{}, nil
	}
	return properties.Load(file)
}

// Transport is what security.protocol, ssl.*, sasl.* and the timeouts make of a connection.
type Transport struct {
	// Dial returns a connection that is encrypted if the properties say so.
	Dial security.DialFunc
	// Options are Dial and the SASL login, for a client that has its other options from elsewhere.
	Options []kgo.Opt
}

// Connector opens clients for one cluster with one set of credentials. It is safe for concurrent use.
type Connector struct {
	Dial    security.DialFunc // that of its Transport
	Options []kgo.Opt

	onLost    func(*UnknownResultError)
	roundTrip *roundTrip
}

// New reads the key stores that the properties name, and opens no connection. more override the options of each client.
func New(c Config, more ...kgo.Opt) (*Connector, error) {
	seeds := client.BootstrapAddresses(c.Servers)
	if len(seeds) == 0 {
		return nil, ErrNoServers
	}
	limits, err := readTimeouts(c.Properties)
	if err != nil {
		return nil, err
	}
	transport, err := NewTransport(c)
	if err != nil {
		return nil, err
	}

	id := c.Properties["client.id"]
	if id == "" {
		id = "adminclient-" + strconv.Itoa(rand.IntN(100000))
	}
	trip := &roundTrip{}
	options := []kgo.Opt{
		kgo.WithHooks(trip),
		kgo.SeedBrokers(seeds...), kgo.ClientID(id), kgo.DisableClientMetrics(), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.RetryBackoffFn(func(n int) time.Duration { return min(time.Duration(n)*50*time.Millisecond, time.Second) }), kgo.RequestRetries(8),
	}
	return &Connector{transport.Dial, slices.Concat(options, limits.options(), transport.Options, more), c.OnLost, trip}, nil
}

// Open returns a client, which the caller closes. It opens no connection.
// A kgo.Dialer among more takes the place of the check for repeated changes, so it is only for a producer.
func (c *Connector) Open(more ...kgo.Opt) (*kgo.Client, error) {
	sent := &changes{onLost: c.onLost}
	return kgo.NewClient(slices.Concat(c.Options, []kgo.Opt{kgo.Dialer(sent.guard(c.Dial)), kgo.WithHooks(sent)}, more)...)
}

// Open is [New] and [Connector.Open] for a caller that needs one client.
func Open(c Config, more ...kgo.Opt) (*kgo.Client, error) {
	connector, err := New(c)
	if err != nil {
		return nil, err
	}
	return connector.Open(more...)
}

// OpenLike returns a client that has the options of another, and more. The caller closes it.
func OpenLike(k *kgo.Client, more ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(k.Opts(), more)...)
}

// NewTransport is the part of [New] that a producer of package client needs. It ignores the servers.
func NewTransport(c Config) (Transport, error) {
	settings := security.Client{Properties: security.FromMap(c.Properties), JVM: c.JVM}
	asked, err := settings.Protection()
	if err != nil {
		return Transport{}, err
	}
	limits, err := readTimeouts(c.Properties)
	if err != nil {
		return Transport{}, err
	}

	connect := c.Dial
	switch {
	case asked.TLS:
		if connect, err = settings.TLSDialer(connect); err != nil {
			return Transport{}, err
		}
	case connect == nil && limits.dial > 0:
		connect = new(net.Dialer).DialContext
	case connect == nil:
		connect = (&net.Dialer{Timeout: defaultDialTimeout}).DialContext
	}

	t := Transport{Dial: connect}
	if limits.dial > 0 {
		t.Dial = redial.Within(limits.dial, connect)
	}
	if c.Watch != nil {
		t.Dial = c.Watch.dialer(t.Dial, pinger{connect, max(silenceLimit, limits.request, limits.dial)})
		t.Options = append(t.Options, kgo.WithHooks(c.Watch))
	}
	t.Options = append(t.Options, kgo.Dialer(t.Dial))

	if asked.SASL {
		mechanism, err := saslMechanism(settings, c.Properties)
		if err != nil {
			return Transport{}, err
		}
		t.Options = append(t.Options, kgo.SASL(mechanism))
	}
	return t, nil
}

func saslMechanism(settings security.Client, props map[string]string) (sasl.Mechanism, error) {
	if mskiam.Selected(props) {
		return mskiam.ForCommand(props)
	}
	return settings.SASL()
}

var serverPattern = regexp.MustCompile(`^\[?[0-9a-zA-Z\-%._:]+\]?:[0-9]+$`)

// ValidServers reports whether each entry of a list has a host and a port
// (ToolsUtils.validateBootstrapServer).
func ValidServers(list string) bool {
	seeds := client.BootstrapAddresses(list)
	return len(seeds) > 0 && !slices.ContainsFunc(seeds, func(s string) bool { return !serverPattern.MatchString(s) })
}
