package diagnosis

import (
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
		"depends on which of them are in sync, and which return. Kafka brokers are not compared.",
	Remedy:  "Give every node [the same value](../operate/durability.md#fsync-everything), and restart them one at a time.",
	Runbook: "docs/operate/durability.md#fsync-everything",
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

// fsyncSettings has the values of those properties. It is empty for a broker that cannot tell them.
type fsyncSettings map[string]string

func (b *Broker) fsyncSettings() fsyncSettings {
	c := b.Config.Load()
	return fsyncSettings{
		fsyncTopicsKey:       c.String(fsyncTopicsKey),
		fsyncTransactionsKey: strconv.FormatBool(c.Bool(fsyncTransactionsKey)),
	}
}

func (b *Broker) askFsyncSettings(ctx context.Context, id int32) (fsyncSettings, bool) {
	if id == b.ID {
		return b.fsyncSettings(), true
	}
	if ours, identified := b.Peers.IsBarnabas(id); !ours {
		return nil, identified
	}
	var settings fsyncSettings
	err := b.callPeer(ctx, id, fsyncCommand, &settings)
	return settings, err == nil || errors.Is(err, command.ErrUnsupported)
}

func (b *Broker) fsyncSource() problem.Source {
	settings := newPeerValues(b.Metadata, b.askFsyncSettings)
	return func(ctx context.Context) ([]problem.Problem, error) {
		all := settings.all(ctx)
		return slices.Concat(fsyncProblems(all, fsyncTopicsKey), fsyncProblems(all, fsyncTransactionsKey)), nil
	}
}

func fsyncProblems(all []peerValue[fsyncSettings], key string) []problem.Problem {
	brokers := map[string][]int32{}
	for _, peer := range all {
		if value, known := peer.value[key]; known {
			brokers[value] = append(brokers[value], peer.broker)
		}
	}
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
	case "":
		return "unset"
	case ".*", "true", "false":
		return value
	}
	return "a list of its own"
}
