package replica

import (
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type noLostLogs struct{}

func (noLostLogs) Has(wire.TopicPartition) bool { return false }
func (noLostLogs) Remove(wire.TopicPartition)   {}

// shortenedReplica returns a broker whose log has lost three records since a clean shutdown.
func shortenedReplica(t *testing.T) *Manager {
	c, err := config.NewBroker(map[string]string{"broker.id": "1"})
	if err != nil {
		t.Fatal(err)
	}
	mem := vfs.NewMem()
	start := func() *Manager {
		s, err := storage.Open(storage.Options{Dirs: []string{"/d"}, FS: mem, Config: c, BrokerID: 1, Manual: true})
		if err != nil {
			t.Fatal(err)
		}
		m := NewManager(Options{BrokerID: 1, Storage: s, Lost: noLostLogs{}})
		t.Cleanup(m.Close)
		return m
	}
	m := start()
	apply(t, m, 4, 1, wire.UUID{}, state(0, 1, 0, 1))
	m.Partition(wire.TopicPartition{Topic: "t"}).put(t, 3)
	if err := m.o.Storage.Close(); err != nil {
		t.Fatal(err)
	}
	if err := mem.Remove("/d/t-0/00000000000000000000.log"); err != nil {
		t.Fatal(err)
	}
	m = start()
	t.Cleanup(func() { _ = m.o.Storage.Close() })
	return m
}

// A delayed ISR expansion can admit a replica by what it had before its restart.
func TestALogThatShrankSinceShutdownLeadsOnlyKnowingly(t *testing.T) {
	const declined, accepted = "0 56", "0 0"
	report, unclean := state(0, -1, 3, 1, 2), state(0, 1, 4, 1, 2)
	report.UnknownTags.Set(wire.ExtensionTag, nil)
	unclean.LeaderRecoveryState = 1
	type step struct {
		state kmsg.LeaderAndISRRequestTopicPartition
		want  string
	}
	for name, steps := range map[string][]step{
		"at once":          {{state(0, 1, 2, 1, 2), declined}},
		"after its report": {{state(0, 2, 1, 1, 2), accepted}, {state(0, 1, 2, 1, 2), declined}, {report, accepted}, {state(0, 1, 4, 1, 2), accepted}},
		"unclean election": {{unclean, accepted}, {state(0, 1, 5, 1, 2), accepted}},
		"only replica":     {{state(0, 1, 2, 1), accepted}, {state(0, 1, 3, 1, 2), accepted}},
	} {
		t.Run(name, func(t *testing.T) {
			m := shortenedReplica(t)
			for i, s := range steps {
				if got := apply(t, m, 4, 1, wire.UUID{}, s.state); got != s.want {
					t.Fatalf("request %d: got %s, want %s", i, got, s.want)
				}
			}
		})
	}
}
