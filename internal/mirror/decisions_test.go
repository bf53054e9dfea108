package mirror

import (
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/producerstate"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTheSearchFindsEveryPointOfDivergence(t *testing.T) {
	const batch, low, high = 3, 30, 3000
	for diverged := int64(0); diverged <= high; diverged += batch {
		probes := 0
		got, err := lastCommon(low, high, func(offset int64) (int64, error) {
			if probes++; offset >= diverged {
				return 0, nil
			}
			return offset - offset%batch + batch, nil
		})
		want := diverged
		if diverged <= low {
			want = 0
		}
		if got != want || err != nil || probes > 24 {
			t.Fatalf("diverged at %d: got %d, %v after %d probes", diverged, got, err, probes)
		}
	}
}

func batchOf(t *testing.T, o record.BatchOptions, last int64, values string) record.Batch {
	b := record.NewBuilder(o)
	for _, value := range strings.Fields(values) {
		b.Append(1, nil, []byte(value))
	}
	b.KeepLastOffset(last)
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

func TestCompactionIsNotDivergence(t *testing.T) {
	type options = record.BatchOptions
	local := batchOf(t, options{}, 1, "a b")
	for name, c := range map[string]struct {
		source record.Batch
		want   verdict
	}{
		"another epoch":    {batchOf(t, options{LeaderEpoch: 7}, 1, "a b"), identical},
		"other records":    {batchOf(t, options{}, 1, "a c"), different},
		"other bounds":     {batchOf(t, options{BaseOffset: 1}, 2, "b c"), different},
		"another producer": {batchOf(t, options{Producer: &record.Producer{ID: 1}}, 1, "a"), different},
		"a record removed": {batchOf(t, options{}, 1, "a"), undecided},
		"a delete horizon": {batchOf(t, options{DeleteHorizon: 9}, 1, "a b"), undecided},
		"a gap":            {batchOf(t, options{BaseOffset: 2}, 2, "c"), undecided},
		"expired":          {nil, undecided},
	} {
		if got := compare(local, c.source); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestOnlyAProducersSequenceIsCompared(t *testing.T) {
	for id, want := range map[int64]verdict{-1: undecided, 1: different} {
		sent := batchOf(t, record.BatchOptions{Producer: &record.Producer{ID: id}}, 1, "a b")
		compacted := batchOf(t, record.BatchOptions{Producer: &record.Producer{ID: id, Sequence: -1}}, 1, "a")
		if compare(sent, compacted) != want || compare(compacted, sent) != want {
			t.Errorf("producer %d: want %d", id, want)
		}
	}
}

func TestFinalMarkersAreAppendedOnce(t *testing.T) {
	producers := producerstate.New()
	builder := record.NewBuilder(record.BatchOptions{Producer: &record.Producer{Epoch: 3}, Transactional: true})
	builder.Append(1, nil, []byte("a"))
	first, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	producers.Apply(first, producerstate.Marker{})
	for _, b := range finalMarkers(producers.Describe(), true, time.Now()) {
		m, err := producerstate.ReadMarker(b)
		if err != nil || m.Kind != producerstate.Abort || producers.Check(b, m, false, 0) != nil {
			t.Fatalf("marker %+v: %v", m, err)
		}
		producers.Apply(b, m)
	}
	_, open := producers.FirstOpen()
	_, duplicate := producers.Duplicate(first)
	if again := finalMarkers(producers.Describe(), true, time.Now()); open || duplicate || len(again) > 0 {
		t.Errorf("open %t, duplicate %t, %d more markers", open, duplicate, len(again))
	}
}

func TestAWriteOrCommitRestartsTheQuietPeriod(t *testing.T) {
	at := func(second, end, offset int64) sample {
		return sample{since: time.Unix(second, 0), ends: map[wire.TopicPartition]int64{{}: end},
			offsets: map[groupPartition]int64{{}: offset}}
	}
	for _, c := range []struct{ end, offset, since int64 }{{5, 3, 1}, {6, 3, 2}, {5, 4, 2}, {5, 2, 2}} {
		if got := at(1, 5, 3).after(at(2, c.end, c.offset)); got.since.Unix() != c.since {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestARejectedConfigTurnsOffOnlyTheCleanupThatItGoverns(t *testing.T) {
	broker, err := config.NewBroker(nil)
	if err != nil {
		t.Fatal(err)
	}
	for key, retention := range map[string]int64{
		"segment.bytes": 5, "retention.bytes": 5, "delete.retention.ms": 5, "retention.ms": -1, "cleanup.policy": -1,
	} {
		usable, rejected := usableConfigs(broker, map[string]string{"retention.ms": "5", key: "invalid"})
		if topic, err := broker.Topic(usable); rejected == nil || err != nil || topic.RetentionMs != retention {
			t.Errorf("%s: %v, %v, %v", key, usable, rejected, err)
		}
		if want := map[string]string{"retention.bytes": "-1", "delete.retention.ms": never}[key]; want != "" && usable[key] != want {
			t.Errorf("%s is %q, not %s", key, usable[key], want)
		}
	}
}

func TestADenyRestrictsTheAllowsThatItOverlaps(t *testing.T) {
	parse := func(text string) binding {
		user, name, _ := strings.Cut(text, " ")
		b := binding{Principal: "User:" + user, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral}
		if prefix, prefixed := strings.CutSuffix(name, "..."); prefixed {
			b.ResourceName, b.ResourcePatternType = prefix, kmsg.ACLResourcePatternTypePrefixed
		}
		return b
	}
	for pair, want := range map[[2]string]bool{
		{"eve a", "eve *"}: true, {"* a", "eve *"}: true, {"eve a", "* *"}: true, {"bob a", "eve *"}: false,
		{"eve ab", "eve a..."}: true, {"eve ab...", "eve a..."}: true, {"eve a...", "eve ab..."}: true,
		{"eve *", "eve a..."}: true, {"eve a", "eve ab..."}: false, {"eve b...", "eve a..."}: false,
	} {
		if got := restricts(parse(pair[0]), parse(pair[1])); got != want {
			t.Errorf("Deny %s, Allow %s: got %t", pair[0], pair[1], got)
		}
	}
}
