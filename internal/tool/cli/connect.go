package cli

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/client"
	"barnabas/internal/config"
	"barnabas/internal/java/properties"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// RequestTimeout is how long a command waits for a broker before it gives up.
const RequestTimeout = 15 * time.Second

// ReadProperties reads a client's configuration: values are trimmed and references
// to config providers resolved. "" is an empty file.
func ReadProperties(file string) (map[string]string, error) {
	if file == "" {
		return map[string]string{}, nil
	}
	return properties.Load(file)
}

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

// ClientOptions are those of kgo for a list of brokers and Java's properties. jvm
// supplies the JAAS file and the default key stores.
func ClientOptions(servers string, props map[string]string, jvm config.JVMOptions) ([]kgo.Opt, error) {
	seeds := client.BootstrapAddresses(servers)
	if len(seeds) == 0 {
		return nil, Terse("The list of brokers is empty. Name one, such as %s.", DefaultServer)
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.ClientID("adminclient-" + strconv.Itoa(rand.IntN(100000))), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.RetryBackoffFn(func(n int) time.Duration { return min(time.Duration(n)*50*time.Millisecond, time.Second) }), kgo.RequestRetries(8),
	}
	if id := props["client.id"]; id != "" {
		opts = append(opts, kgo.ClientID(id))
	}
	limits, err := readTimeouts(props)
	if err != nil {
		return nil, err
	}
	secure, err := security(props, jvm)
	if err != nil {
		return nil, err
	}
	return slices.Concat(opts, limits.options(), secure), nil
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
	servers = c.Servers(servers, props)
	opts, err := ClientOptions(servers, props, config.JVMOptionsFromEnv())
	if err != nil {
		return nil, err
	}
	opts = append(opts, dialerOptions(c.Context)...)
	if c.watchdog != nil {
		watching, err := c.watchdog.options(slices.Clone(opts))
		if err != nil {
			return nil, fmt.Errorf("--bootstrap-server %s: %w", servers, err)
		}
		opts = append(opts, watching...)
	}

	opts = append(opts, kgo.WithHooks(&c.reach))
	k, err := kgo.NewClient(append(opts, more...)...)
	if err != nil {
		return nil, fmt.Errorf("--bootstrap-server %s: %w", servers, err)
	}
	if err := dropDownSeeds(c.Context, k, client.BootstrapAddresses(servers)); err != nil {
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

var serverPattern = regexp.MustCompile(`^\[?[0-9a-zA-Z\-%._:]+\]?:[0-9]+$`)

// ValidServers reports whether each entry of a list has a host and a port
// (ToolsUtils.validateBootstrapServer).
func ValidServers(list string) bool {
	seeds := client.BootstrapAddresses(list)
	return len(seeds) > 0 && !slices.ContainsFunc(seeds, func(s string) bool { return !serverPattern.MatchString(s) })
}
