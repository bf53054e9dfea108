package diagnosis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
)

var fsyncDiffers = problem.Define(problem.Definition{
	Code: "fsync-differs", Severity: problem.Warning,
	Meaning: "The brokers differ in `log.flush.visible.topics` or `log.flush.transactions`. What survives a power loss then " +
		"depends on which of them are in sync, and which return. Kafka brokers are not compared, nor are the topics of releases before 0.13.0.",
	Remedy:  "Give every node [the same value](../operate/durability.md#turning-fsync-off), and restart them one at a time.",
	Runbook: "docs/operate/durability.md#turning-fsync-off",
})

const fsyncCommand = "fsync.settings"

var _ = command.Define[struct{}](command.Spec{
	Name: fsyncCommand, Access: command.ClusterAction,
	Summary: "Returns what the broker fsyncs before it acknowledges, so that the controller can tell whether brokers differ.",
})

const (
	fsyncTopicsKey       = "log.flush.visible.topics"
	fsyncTransactionsKey = "log.flush.transactions"
)

// fsyncSettings has the values of those properties. A value is empty if the broker does not tell it.
type fsyncSettings struct {
	// Releases before 0.13.0 have another default, and send this value under the property's name. Under a name
	// of its own, no controller of either release compares the two, so a rolling upgrade raises no warning.
	Topics       string `json:"topics,omitempty"`
	Transactions string `json:"log.flush.transactions,omitempty"`
}

func (b *Broker) fsyncSettings() fsyncSettings {
	c := b.Config.Load()
	return fsyncSettings{
		Topics:       cmp.Or(c.String(fsyncTopicsKey), "none"),
		Transactions: strconv.FormatBool(c.Bool(fsyncTransactionsKey)),
	}
}

func (b *Broker) askFsyncSettings(ctx context.Context, id int32) (fsyncSettings, bool) {
	if id == b.ID {
		return b.fsyncSettings(), true
	}
	if ours, identified := b.Peers.IsBarnabas(id); !ours {
		return fsyncSettings{}, identified
	}
	var settings fsyncSettings
	err := b.callPeer(ctx, id, fsyncCommand, &settings)
	return settings, err == nil || errors.Is(err, command.ErrUnsupported)
}

func (b *Broker) fsyncSource() problem.Source {
	settings := newPeerValues(b.Metadata, b.askFsyncSettings)
	return func(ctx context.Context) ([]problem.Problem, error) {
		topics := map[string][]int32{}
		transactions := map[string][]int32{}
		for _, peer := range settings.all(ctx) {
			topics[peer.value.Topics] = append(topics[peer.value.Topics], peer.broker)
			transactions[peer.value.Transactions] = append(transactions[peer.value.Transactions], peer.broker)
		}
		return slices.Concat(fsyncProblems(fsyncTopicsKey, topics), fsyncProblems(fsyncTransactionsKey, transactions)), nil
	}
}

// fsyncProblems takes the brokers by their value of a property.
func fsyncProblems(key string, brokers map[string][]int32) []problem.Problem {
	delete(brokers, "")
	if len(brokers) < 2 {
		return nil
	}
	var parts []string
	for _, value := range slices.Sorted(maps.Keys(brokers)) {
		parts = append(parts, fmt.Sprintf("%s on brokers %v", describeFsyncValue(value), brokers[value]))
	}
	cause := fmt.Sprintf("the brokers differ in what they fsync: %s is %s", key, strings.Join(parts, ", "))
	remedy := problem.Remedy{Text: "Give every node the same value in its properties, and restart those that you change one at a time."}
	return []problem.Problem{fsyncDiffers.New(problem.Cluster(), cause, remedy)}
}

// describeFsyncValue shows no pattern that may name a topic (invariant 3).
func describeFsyncValue(value string) string {
	switch value {
	case ".*", "none", "true", "false":
		return value
	}
	return "a list of its own"
}
