package share

import (
	"reflect"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
)

func TestAnExtentCoversEveryRangeAndReadingItChangesNothing(t *testing.T) {
	for _, c := range []struct {
		name  string
		epoch int32 // of the leader; -1 if none has read the state
		state delivery.State
		want  Extent
	}{
		{"never read", -1, 0, Extent{5, 5}},
		{"finished", 3, delivery.Acknowledged, Extent{5, 100}},
		{"dead letters of the first leader", 0, delivery.Archiving, Extent{5, 100}},
		{"released", 0, delivery.Available, Extent{5, 100}},
	} {
		w := &world{t: t, m: New(time.Minute)}
		w.do(Initialize, delivery.Stored{StateEpoch: 1, Start: 5})
		if c.epoch >= 0 {
			w.do(Read, delivery.Stored{LeaderEpoch: c.epoch, Epochs: delivery.Epochs{{Epoch: c.epoch}}})
			ranges := []delivery.Range{{First: 6, Last: 99, State: c.state, Deliveries: 1}}
			w.do(Write, delivery.Stored{StateEpoch: 1, LeaderEpoch: c.epoch, Start: 5, Ranges: ranges})
		}
		before := w.m.partitions[key].Stored

		if got, code := ReadExtent(key, w.apply); got != c.want || code != wire.None {
			t.Errorf("%s: extent = %v, %v, want %v and no error", c.name, got, code, c.want)
		}
		if after := w.m.partitions[key].Stored; !reflect.DeepEqual(after, before) {
			t.Errorf("%s: state = %+v, want %+v", c.name, after, before)
		}
	}
}
