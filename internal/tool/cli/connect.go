package cli

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/config"
	"barnabas/internal/java/properties"
	"barnabas/internal/security"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// RequestTimeout is how long a command waits for a broker before it gives up.
const RequestTimeout = 15 * time.Second

// ReadProperties reads a client's configuration. "" is an empty file.
func ReadProperties(file string) (map[string]string, error) { return clientconn.ReadProperties(file) }

// ReadLiteralProperties reads a file whose values count as written, such as
// separators. "" is an empty file.
func ReadLiteralProperties(file string) (map[string]string, error) {
	if file == "" {
		return map[string]string{}, nil
	}
	return properties.ReadFile(file)
}

// ApplyPairs overrides properties with name=value arguments. bad is the first argument
// without =.
func ApplyPairs(props map[string]string, list []string) (bad string) {
	for _, p := range list {
		name, value, ok := strings.Cut(p, "=")
		if !ok && bad == "" {
			bad = p
		}
		props[name] = value
	}
	return bad
}

// ClientConfig returns how this call's clients reach a list of brokers with Java's properties.
func (c *Call) ClientConfig(servers string, props map[string]string) clientconn.Config {
	return clientconn.Config{
		Servers: servers, Properties: props, JVM: config.JVMOptionsFromEnv(),
		Dial: dialerOf(c.Context), Watch: c.watch, OnLost: c.reach.noteLost,
	}
}

// inOurWords turns an error in a client's configuration into a usage error. It returns any other as it is.
func inOurWords(err error) error {
	if errors.Is(err, clientconn.ErrNoServers) {
		return Terse("The list of brokers is empty. Name one, such as %s.", DefaultServer)
	}
	if bad, ok := errors.AsType[*clientconn.TimeoutPropertyError](err); ok {
		return Terse("The client property %s takes a number of milliseconds, not %q.", bad.Name, bad.Value)
	}
	return err
}

// NewConnector is clientconn.New with the errors in the commands' words.
func NewConnector(c clientconn.Config) (*clientconn.Connector, error) {
	connector, err := clientconn.New(c)
	return connector, inOurWords(err)
}

// Open returns a client for a lookup beside the command's work. Unlike Connect, it prints no warning and sends nothing.
func (c *Call) Open(servers string, props map[string]string, more ...kgo.Opt) (*kgo.Client, error) {
	connector, err := NewConnector(c.ClientConfig(servers, props))
	if err != nil {
		return nil, err
	}
	k, err := connector.Open(more...)
	if err != nil {
		return nil, fmt.Errorf("--bootstrap-server %s: %w", servers, err)
	}
	return k, nil
}

// TakeSecurity returns the transport for a producer, whose properties it takes out of props: they are
// resolved already, and must not be read twice. The producer's own timeouts decide on a silent broker,
// since closing its connections would repeat the records of one that is not idempotent.
func (c *Call) TakeSecurity(props map[string]string) (clientconn.Transport, error) {
	c.WarnMisspelled(props)
	transport, err := clientconn.NewTransport(clientconn.Config{Properties: props, JVM: config.JVMOptionsFromEnv()})
	maps.DeleteFunc(props, func(name, _ string) bool { return security.IsClientProperty(name) })
	return transport, inOurWords(err)
}

// kafka connects to the brokers of --bootstrap-server with --command-config.
func (c *Call) kafka() (*kgo.Client, error) {
	props, err := ReadProperties(c.Args.Text("command-config"))
	if err != nil {
		return nil, err
	}
	return c.Connect(c.Args.Text("bootstrap-server"), props)
}

// Connect returns a client for a list of brokers and Java's client properties.
func (c *Call) Connect(servers string, props map[string]string, more ...kgo.Opt) (*kgo.Client, error) {
	c.WarnMisspelled(props)
	k, err := c.Open(c.Servers(servers, props), props, append([]kgo.Opt{kgo.WithHooks(&c.reach)}, more...)...)
	if err != nil {
		return nil, err
	}
	if err := clientconn.DropDownSeeds(c.Context, k); err != nil {
		k.Close()
		return nil, err
	}
	return k, nil
}

// WithAdmin runs f with a client for requests to the cluster.
func (c *Call) WithAdmin(f func(*kadm.Client, *kgo.Client) error) error {
	k, err := c.kafka()
	if err != nil {
		return err
	}
	defer k.Close()
	return f(kadm.NewClient(k), k)
}

// PartialFailure reports whether err is of some brokers only.
func PartialFailure(err error) bool {
	var shards *kadm.ShardErrors
	return errors.As(err, &shards) && !shards.AllFailed
}

// NoRegistry is the error for a cluster in which registries.Find has found none. It ends with the
// sentence that tells the command's way to name another registry.
func NoRegistry(otherwise string) error {
	return Errorf("No running broker serves a schema registry. To get one, stop a broker, and start it again as before with one more option:\n"+
		"  barnabas start --override schema.registry.listen=127.0.0.1:8081\n"+
		"That property may also go into its server.properties. %s", otherwise)
}
