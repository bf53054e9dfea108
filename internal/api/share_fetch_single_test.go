package api

import (
	"fmt"
	"slices"
	"testing"

	"barnabas/internal/protocol/record"
)

func describeRecords(t *testing.T, batch record.Batch) (all []string) {
	t.Helper()
	err := batch.Each(0, func(r *record.Record) error {
		all = append(all, fmt.Sprint(r.Offset, batch.LeaderEpoch(), batch.TimestampType(), r.Timestamp, r.Key, r.Value, r.Headers.All()))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestAnExtractedRecordIsUnchanged(t *testing.T) {
	for _, options := range []record.BatchOptions{{}, {Codec: record.Zstd}, {AppendTime: 7}} {
		options.BaseOffset = 1000
		options.LeaderEpoch = 3
		builder := record.NewBuilder(options)
		for i := range 200 {
			text := fmt.Append(nil, i*7919)
			builder.Append(int64(5000+i), text, text, record.Header{Key: "h", Value: text})
		}
		batch, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}

		for i, want := range describeRecords(t, batch) {
			got := describeRecords(t, extractRecord(batch, 1000+int64(i)))
			if !slices.Equal(got, []string{want}) {
				t.Fatalf("%+v: extracted %q, want %q", options, got, want)
			}
		}

		if got := extractRecord(batch, 1200); got != nil {
			t.Errorf("%+v: extracted %d bytes for a missing record, want none", options, len(got))
		}
		batch[len(batch)-1]++
		if got := extractRecord(batch, 1000); got != nil {
			t.Errorf("%+v: extracted %d bytes of a corrupt batch, want none", options, len(got))
		}
	}
}
