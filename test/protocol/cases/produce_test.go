//go:build interop

package cases

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// changed returns a copy of a batch with bytes replaced at a position and, if
// asked, the CRC made right again.
func changed(set record.Batch, at int, with []byte, crc bool) []byte {
	out := record.Batch(bytes.Clone(set))
	copy(out[at:], with)
	if crc {
		out.UpdateCRC()
	}
	return out
}

func be32(v int32) []byte { return binary.BigEndian.AppendUint32(nil, uint32(v)) }

// TestAcksAndBadBatches is case 7.
func TestAcksAndBadBatches(t *testing.T) {
	runCase(t, func(t *testing.T, to target) {
		topic, id := newTopic(t, to)
		compacted, _ := newTopic(t, to, "cleanup.policy", "compact")
		c := raw.Dial(t, to.addr)
		good := func() record.Batch { return batch(t, 1, record.BatchOptions{}) }

		c.Write(produceRequest(9, 0, topic, 0, good()))
		// The next response is that of Metadata: acks=0 has none.
		raw.Do[*kmsg.MetadataResponse](c, metadata(1, nil, false))
		real.Until(t, 10*time.Second, "the record of acks=0", func() bool {
			return fetch(t, c, fetchRequest(11, topic, id, 0, 0)).HighWatermark == 1
		})
		wrong := raw.Dial(t, to.addr)
		wrong.Write(produceRequest(9, 0, topic, 9, good()))
		if _, err := wrong.Frame(15 * time.Second); !errors.Is(err, raw.ErrClosed) {
			t.Errorf("acks=0 to a partition that is not there: %v, want it closed", err)
		}
		if got := raw.Do[*kmsg.ProduceResponse](c, produceRequest(9, 5, topic, 0, good())).Topics[0].Partitions[0]; got.ErrorCode != 21 {
			t.Errorf("acks=5: error %d, want 21", got.ErrorCode)
		}

		two := append(bytes.Clone(good()), good()...)
		for _, try := range []struct {
			name    string
			version int16
			topic   string
			set     []byte
			code    int16
		}{
			{"bad CRC", 9, topic, changed(good(), 17, be32(12345), false), 2},
			{"two batches", 9, topic, two, 87},
			{"no bytes", 9, topic, []byte{}, 87},
			{"count 2 with 1 record", 9, topic, changed(good(), 57, be32(2), true), 87},
			{"count 0", 9, topic, changed(good(), 57, be32(0), true), 87},
			{"lastOffsetDelta 5 with 1 record", 9, topic, changed(good(), 23, be32(5), true), 87},
			{"null key to a compacted topic", 9, compacted, nullKey(t), 87},
			{"a key to a compacted topic", 9, compacted, good(), 0},
			{"magic 1 in v3", 3, topic, oldFormat(1), 87},
			{"magic 2 in v2", 2, topic, good(), 0},
			{"magic 1 in v2", 2, topic, oldFormat(1), 0},
			{"magic 0 in v0", 0, topic, oldFormat(0), 0},
			{"1.1 MB", 9, topic, big(t, 1_100_000), 10},
		} {
			if got := produce(t, c, try.version, try.topic, try.set); got.ErrorCode != try.code {
				t.Errorf("%s: error %d, want %d", try.name, got.ErrorCode, try.code)
			}
		}
		if !to.apache { // Apache 3.9.1 never returns null records
			if got := produce(t, c, 9, topic, nil); got.ErrorCode != 87 {
				t.Errorf("null records: error %d, want 87", got.ErrorCode)
			}
		}
	})
}

func nullKey(t *testing.T) []byte {
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	b.Append(time.Now().UnixMilli(), nil, []byte("v"))
	set, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func big(t *testing.T, size int) []byte {
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	b.Append(time.Now().UnixMilli(), []byte("k"), make([]byte, size))
	set, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// oldFormat returns one message of format v0 or v1: kmsg has encoders for them.
func oldFormat(magic int8) []byte {
	if magic == 0 {
		m := kmsg.MessageV0{Magic: 0, Key: []byte("k"), Value: []byte("v")}
		return finish(m.AppendTo(nil))
	}
	m := kmsg.MessageV1{Magic: 1, Timestamp: time.Now().UnixMilli(), Key: []byte("k"), Value: []byte("v")}
	return finish(m.AppendTo(nil))
}

// finish fills in the size and the CRC of an old message: offset 8 bytes, size
// 4, CRC 4, then what the CRC covers.
func finish(b []byte) []byte {
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[12:], ieee(b[16:]))
	return b
}

// Who says when a record was written, and how far a producer's clock may be off,
// is the topic's configuration or else the broker's.
func TestTimestampsAreTheProducersOrTheBrokers(t *testing.T) {
	const hour = int64(time.Hour / time.Millisecond)
	producers := []string{"message.timestamp.type", "CreateTime"}
	runCase(t, func(t *testing.T, to target) {
		c := raw.Dial(t, to.addr)
		for _, try := range []struct {
			name    string
			config  []string
			age     int64 // of the record, says its producer
			stamped bool
			code    int16
		}{
			{"the broker's", nil, 100 * hour, true, 0},
			{"old", producers, hour / 2, false, 0},
			{"too old", producers, 2 * hour, false, 32},
			{"early", producers, -2 * hour, false, 0},
			{"too early", producers, -4 * hour, false, 32},
			{"old for the topic", append([]string{"message.timestamp.before.max.ms", "18000000"}, producers...), 4 * hour, false, 0},
			{"too early for the topic", append([]string{"message.timestamp.after.max.ms", "3600000"}, producers...), -2 * hour, false, 32},
		} {
			topic, id := newTopic(t, to, try.config...)
			began := time.Now().UnixMilli()
			b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
			b.Append(began-try.age, []byte("k"), []byte("v"))
			set, err := b.Build()
			if err != nil {
				t.Fatal(err)
			}
			got := produce(t, c, 9, topic, set)
			if got.ErrorCode != try.code || (got.LogAppendTime >= 0) != try.stamped || try.stamped && (got.LogAppendTime < began || got.LogAppendTime > time.Now().UnixMilli()) {
				t.Errorf("%s: error %d, want %d; append time %d, sent at %d", try.name, got.ErrorCode, try.code, got.LogAppendTime, began)
			}
			if try.code != 0 {
				if len(got.ErrorRecords) != 1 || !strings.Contains(*got.ErrorRecords[0].ErrorMessage, strconv.FormatInt(began-try.age, 10)) {
					t.Errorf("%s: rejected records %+v", try.name, got.ErrorRecords)
				}
				continue
			}
			want, kind := began-try.age, record.CreateTime
			if try.stamped {
				want, kind = got.LogAppendTime, record.LogAppendTime
			}
			stored := record.Batch(fetch(t, c, fetchRequest(11, topic, id, 0, 0)).RecordBatches)
			if err := stored.Each(0, func(r *record.Record) error {
				if r.Timestamp != want || stored.MaxTimestamp() != want || stored.TimestampType() != kind {
					t.Errorf("%s: stored with %s %d, the batch with %d, want %s %d", try.name, stored.TimestampType(), r.Timestamp, stored.MaxTimestamp(), kind, want)
				}
				return nil
			}); err != nil {
				t.Errorf("%s: reading the stored batch failed: %v", try.name, err)
			}
		}
	}, "log.message.timestamp.type=LogAppendTime", "log.message.timestamp.before.max.ms=3600000", "log.message.timestamp.after.max.ms=10800000")
}
