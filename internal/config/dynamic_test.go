package config

import (
	"strings"
	"sync"
	"testing"
)

func TestSubscribersSeeEveryChangeInOrder(t *testing.T) {
	d := NewDynamic(mustBroker(t, nil))
	var seen []int
	last := d.Load()
	cancel := d.Subscribe(func(old, now *Broker) {
		if old != last || now != d.Load() {
			t.Error("the subscriber's old and new configs are not the previous and the current one")
		}
		last = now
		seen = append(seen, now.Int("max.connections"))
	})
	for _, n := range []string{"5", "6"} {
		if err := d.Update(map[string]string{"max.connections": n}, nil); err != nil {
			t.Fatal(err)
		}
	}
	before := d.Load()
	if err := d.Update(map[string]string{"max.connections": "-1"}, nil); err == nil || !strings.Contains(err.Error(), "must be at least 0") || d.Load() != before {
		t.Errorf(`invalid update: error = %v, config changed = %t; want "must be at least 0" and false`, err, d.Load() != before)
	}
	if warnings := d.UpdateStored(map[string]string{"max.connections": "-1", "num.io.threads": "9"}, nil); len(warnings) != 1 || d.Load().Int("num.io.threads") != 9 {
		t.Errorf("num.io.threads = %d with warnings %v, want 9 with 1 warning", d.Load().Int("num.io.threads"), warnings)
	}
	cancel()
	if err := d.Update(nil, nil); err != nil {
		t.Fatal(err)
	}
	if len(seen) != 3 || seen[0] != 5 || seen[1] != 6 {
		t.Errorf("values seen by the subscriber = %v, want three that begin with 5 and 6", seen)
	}
}

func TestDynamicUnderLoad(t *testing.T) {
	d := NewDynamic(mustBroker(t, nil))
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 20 {
				cancel := d.Subscribe(func(_, now *Broker) { _ = now.Int("max.connections") })
				if err := d.Update(map[string]string{"max.connections": "5"}, nil); err != nil {
					t.Error(err)
				}
				cancel()
				_ = d.Load().Int("max.connections")
			}
		})
	}
	wg.Wait()
}
