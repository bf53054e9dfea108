package core

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// These tests run under synctest, which fails if a coroutine is left behind.

// failingOver returns a new controller that has made its first read, and must replace a leader.
func failingOver(t *testing.T) *world {
	w := cluster(t, []string{"1,2,3"})
	command(t, &w, "elect")
	command(t, &w, "create t 2,1,3 1,2,3")
	w.down(2)
	w.failover()
	return w
}

func TestStopUnwindsAFailoverWhereverItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for roundTrips := 0; ; roundTrips++ {
			w := failingOver(t)
			for range roundTrips {
				w.doIO()
				for w.deliver() {
				}
			}
			if w.m.Idle() {
				if roundTrips < 6 {
					t.Errorf("the failover waited only %d times", roundTrips)
				}
				return
			}
			w.step(Call{100, QueuedForDeletion{}})
			got := w.m.Stop(w.now, "shutdown", nil)
			want := []Effect{Reply{Call: 100}, Resign{"shutdown"}}
			if !reflect.DeepEqual(got, want) || !w.m.Idle() {
				t.Fatalf("after %d round trips: effects %v, idle %t", roundTrips, got, w.m.Idle())
			}

			// The abandoned result arrives while the next term waits for one of its own.
			w.elect()
			w.settle()
			p := w.m.partition(wire.TopicPartition{Topic: "t"})
			if p == nil || p.lead.Leader != 1 || len(w.problems) > 0 {
				t.Fatalf("after %d round trips, the next term failed: %v\n%s", roundTrips, w.problems, &w.trace)
			}
		}
	})
}

func TestAHandlerDoesNothingAfterResigning(t *testing.T) {
	later := znode.PartitionState{Leader: 1, LeaderEpoch: 5, ISR: []int32{1}, ControllerEpoch: 9}
	for name, supersede := range map[string]func(*world){
		"the epoch check fails":      func(w *world) { w.moved = true },
		"a state is of a later term": func(w *world) { w.set(znode.StatePath("t", 0), string(later.Encode())) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := failingOver(t)
				supersede(w)
				w.settle()
				_, rest, resigned := strings.Cut(w.trace.String(), "resign: ")
				if !resigned || strings.Count(rest, "\n") != 1 {
					t.Errorf("resigning is not the last effect:\n%s", &w.trace)
				}
				if w.m.Active() || w.m.handler.next != nil {
					t.Error("the term or its coroutine has not ended")
				}
			})
		})
	}
}

func TestAHandlersPanicReachesTheCallerWithItsStack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := cluster(t, []string{"1"})
		command(t, &w, "elect")
		w.m.cfg.NewTopicID = func() wire.UUID { panic("out of ids") }
		defer func() {
			text := fmt.Sprint(recover())
			if !strings.Contains(text, "out of ids") || !strings.Contains(text, "createTopics") {
				t.Errorf(`panic = %s, want "out of ids" with createTopics in its stack`, text)
			}
		}()
		command(t, &w, "create t 1")
	})
}
