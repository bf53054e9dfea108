package console

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// The properties of the line reader and of the formatter, beside those for schemas.
var (
	readerProperties = []string{
		"parse.key", "parse.headers", "ignore.error", "key.separator", "headers.delimiter", "headers.separator",
		"headers.key.separator", "null.marker",
	}
	formatterProperties = []string{
		"print.timestamp", "print.key", "print.value", "print.partition", "print.offset", "print.headers", "print.delivery",
		"key.separator", "line.separator", "headers.separator", "null.literal",
		"key.deserializer", "value.deserializer", "headers.deserializer",
	}
)

var yesOption = cli.Option{Name: cli.Yes.Name, Text: "Do not ask about a name that looks mistyped."}

// checkProperties reports the properties that would silently have no effect.
func checkProperties(c *cli.Call, props map[string]string, known []string) error {
	hasPrefix := func(name string, prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	}
	for _, name := range cli.SortedKeys(props) {
		value := strings.ToLower(strings.TrimSpace(props[name]))
		isSwitch := hasPrefix(name, "parse.", "print.", "ignore.")
		near := cli.Nearest(strings.ToLower(name), known)
		var err error
		switch {
		case near == name:
			if isSwitch && value != "true" && value != "false" {
				err = c.Caution("%s=%s counts as false.%s", name, value, cli.DidYouMean(value, []string{"true", "false"}))
			}
		case near != "":
			err = c.Caution("unknown property %q has no effect; did you mean %s?", name, near)
		case isSwitch: // other names may be for the registry, or be parts of a secret
			c.Warnf("property %q has no effect in %s.", name, c.Command.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lookupTimeout bounds the check of a name, which a command can do without.
const lookupTimeout = 5 * time.Second

// lookUpTopic reports whether the cluster says that a topic does not exist, and then returns those
// that do. Its client, unlike a consumer's or producer's, neither creates a topic nor joins a group.
func lookUpTopic(ctx context.Context, c *cli.Call, servers string, props map[string]string, topic string) (missing bool, known []string, err error) {
	k, err := c.Open(servers, props)
	if err != nil {
		return false, nil, err
	}
	defer k.Close()
	admin := kadm.NewClient(k)
	meta, err := admin.Metadata(ctx, topic)
	if err != nil || !errors.Is(meta.Topics[topic].Err, kerr.UnknownTopicOrPartition) {
		return false, nil, err
	}
	listed, _ := admin.ListTopics(ctx) // a suggestion is optional
	return true, listed.Names(), nil
}

// isTopicMissing is lookUpTopic for the --topic of a command that waits for its brokers, and reports
// their errors, by itself. Kafka's scripts do not look.
func isTopicMissing(c *cli.Call, servers string, props map[string]string) (missing bool, known []string) {
	if c.Script || c.Args.Text("topic") == "" {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(c.Context, lookupTimeout)
	defer cancel()
	missing, known, _ = lookUpTopic(ctx, c, servers, props, c.Args.Text("topic"))
	return missing, known
}

// checkConsumedTopic cautions against consuming a topic that does not exist.
func checkConsumedTopic(c *cli.Call, props map[string]string, consequence string) error {
	servers := cmp.Or(c.Args.Text("bootstrap-server"), c.Args.Text("broker-list"))
	missing, known := isTopicMissing(c, c.Servers(servers, props), props)
	if !missing {
		return nil
	}
	return c.CautionUnknown("topic", c.Args.Text("topic"), known, consequence)
}
