package mover

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
)

// operatorList has about so many bytes, and names no partition of the model.
func operatorList(bytes int) string { return strings.Repeat("99999:9,", bytes/8) + "99999:8" }

func TestMovesWaitForRoomInTheListsOfTheirTopic(t *testing.T) {
	m := newModel(t, 12)
	topic, theirs := TopicResource("t"), operatorList(wire.MaxString-markerBytes-20)
	m.configs[topic] = map[string]string{listKeys[1]: theirs}

	mover := New(m)
	var p Progress
	for step := 0; step < 30 && !p.Done; step++ {
		p = m.steps(mover, drain, 1)
		if got := len(m.configs[topic][listKeys[1]]); got > wire.MaxString || p.Moving >= movesPerBroker {
			t.Fatalf("the list has %d bytes for %d moves, want at most %d for fewer than usual", got, p.Moving, wire.MaxString)
		}
		m.finishMoves()
	}

	if !p.Done || p.Finished != 12 {
		t.Errorf("progress = %+v, want 12 finished moves", p)
	}
	if left := m.configs[topic]; len(left) != 1 || left[listKeys[1]] != theirs {
		t.Errorf("configs that are left = %.100v, want only the operator's list", left)
	}
}

func TestAListThatIsTooLongHoldsItsTopicUntilItIsDeleted(t *testing.T) {
	for name, stored := range map[string]string{"from ZooKeeper": operatorList(40_000), "from the Admin API": unreadableList} {
		t.Run(name, func(t *testing.T) {
			m := newModel(t, 2)
			m.cluster.Partitions[1].Topic = "u"
			topic := TopicResource("t")
			m.configs[topic] = map[string]string{listKeys[0]: stored}

			mover := New(m)
			p := m.steps(mover, drain, 3)
			if p.Moving != 1 || !strings.Contains(fmt.Sprint(p.Waiting), "throttled replicas of t are full") {
				t.Errorf("progress = %+v, want u moving and t waiting", p)
			}
			if m.configs[topic][listKeys[0]] != stored {
				t.Error("the operator's list has changed, want it kept")
			}

			delete(m.configs, topic)
			if p := m.steps(mover, drain, 1); p.Moving != 2 {
				t.Errorf("moves after the list was deleted = %d, want 2", p.Moving)
			}
		})
	}
}
