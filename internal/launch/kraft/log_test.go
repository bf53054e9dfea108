package kraft

import (
	"reflect"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// Kafka's snapshot has the leader epochs and ISRs that the records before it only imply.
func TestReplayAgreesWithKafkasSnapshot(t *testing.T) {
	for recording, voters := range map[string]int{"3.3": 1, "3.9": 3, "4.4": 1} {
		s := newSite(t, recording)
		fromSnapshot, snapshots := s.log(), 0
		for path, data := range s.files(logDir) {
			if strings.HasSuffix(path, ".checkpoint") {
				snapshots++
				s.write(path, data[:len(data)-1])
			}
		}
		fromLog := s.log()
		if snapshots == 0 || fromLog.sealed || !reflect.DeepEqual(fromLog.image, fromSnapshot.image) {
			t.Errorf("%s: from the log %+v, from the snapshot %+v", recording, fromLog.image, fromSnapshot.image)
		}
		if len(fromLog.voters) != voters {
			t.Errorf("%s: voters = %v, want %d of them", recording, fromLog.voters, voters)
		}
	}
}

func TestRecordedMetadataBecomesZnodes(t *testing.T) {
	for _, recording := range []string{"3.3", "3.9", "4.4"} {
		s := newSite(t, recording)
		nodes, err := s.log().znodes(s.options().Config, "c")
		s.must(err)
		for path, want := range map[string]string{
			"/config/topics/app-events":                     `"retention.ms":"86400000"`,
			"/config/users/alice":                           `"producer_byte_rate":"100000000","request_percentage":"900.5"`,
			"/config/users/CN%3Dbob/clients/<default>":      `"consumer_byte_rate":"2048"`,
			"/config/brokers/<default>":                     `"message.max.bytes":"2000000"`,
			"/kafka-acl/Topic/private":                      `[{"principal":"User:bob","permissionType":"Deny","operation":"Write","host":"127.0.0.9"}]`,
			"/brokers/topics/app-events/partitions/2/state": `"isr":[`,
			"/latest_producer_id_block":                     `999"}`,
		} {
			if !strings.Contains(string(nodes[path]), want) {
				t.Errorf("%s: %s is %s, expected %s", recording, path, nodes[path], want)
			}
		}
		if recording != "3.3" && nodes["/brokers/topics/deleted"] != nil { // that recording has no deletion
			t.Errorf("%s: the deleted topic is back", recording)
		}
	}
}

func TestACLsOnNamesWithASlashBecomeZnodes(t *testing.T) {
	s := newSite(t, "4.4")
	s.append(encode(aclRecord, wire.UUID{1}, 3, "dc-1/pending", 3, "User:a", "*", 3, 2),
		encode(aclRecord, wire.UUID{2}, 5, "dc-1/", 4, "User:a", "*", 4, 3))
	nodes, err := s.log().znodes(s.options().Config, "c")
	s.must(err)
	for path, want := range map[string]string{
		"/kafka-acl/Group/dc-1⫽pending":                      `"permissionType":"Deny","operation":"Read"`,
		"/kafka-acl-extended/prefixed/TransactionalId/dc-1⫽": `"permissionType":"Allow","operation":"Write"`,
	} {
		if !strings.Contains(string(nodes[path]), want) {
			t.Errorf("%s = %s, want %s in it", path, nodes[path], want)
		}
	}
	s.succeeds(Import, s.options())
}

func TestOnlyFinishedMetadataTransactionsApply(t *testing.T) {
	s := newSite(t, "4.4")
	for i, end := range []byte{abortTransaction, endTransaction, noOp} {
		id := wire.UUID{byte(i)}
		s.append(encode(beginTransaction), encode(topicRecord, "new", id))
		s.append(encode(end))
		if exists := s.log().topics[id] != nil; exists != (end == endTransaction) {
			t.Errorf("after a record of type %d, the topic exists: %v", end, exists)
		}
	}
}

func TestATornEndIsLeftOutButCorruptionIsAnError(t *testing.T) {
	s, segment := newSite(t, "4.4"), logDir+firstSegment
	intact, log := s.read(segment), s.log()
	next, later := s.batch(log.end, log.epoch, nil, encode(noOp)), s.batch(log.end+1, log.epoch, nil, encode(noOp))
	for i := 1; i < len(next); i++ {
		if s.write(segment, intact+next[:i]); s.log().end != log.end {
			t.Errorf("the first %d bytes of a batch count", i)
		}
	}
	for i := range len(next) {
		flipped := []byte(next)
		flipped[i] ^= 1
		s.write(segment, intact+string(flipped)+later)
		s.rejects(Import, s.options(), "corrupt")
	}
	o := s.options()
	o.Excluded = []int32{1}
	s.succeeds(Import, o)
}

func TestAnEmptyISRIsFilledOnlyWithCompleteReplicas(t *testing.T) {
	type ids = []int32
	for _, c := range []struct {
		partition
		want znode.PartitionState
	}{
		{partition{isr: ids{1}, eligible: ids{2}}, znode.PartitionState{ISR: ids{1}, Eligible: ids{2}, MinISR: 2}},
		{partition{eligible: ids{2, 3}, lastKnown: ids{3}}, znode.PartitionState{ISR: ids{3}, Eligible: ids{2}, MinISR: 2}},
		{partition{eligible: ids{2}, lastKnown: ids{3}}, znode.PartitionState{ISR: ids{2}}},
		{partition{lastKnown: ids{3}}, znode.PartitionState{ISR: ids{1, 2, 3}, Unverified: ids{1, 2, 3}}},
	} {
		c.Replicas, c.epoch = ids{1, 2, 3}, 7
		c.want.LeaderEpoch, c.want.ControllerEpoch = 7+epochGap, controllerEpoch
		if got := c.state(2); !reflect.DeepEqual(got, c.want) {
			t.Errorf("state of %+v = %+v, want %+v", c.partition, got, c.want)
		}
	}
}

func FuzzMetadataRecords(f *testing.F) {
	for kind := range byte(unregisterController + 2) {
		f.Add(encode(kind, wire.UUID{}, wire.UUID{}, "name"))
	}
	f.Fuzz(func(_ *testing.T, value []byte) {
		r := replay{image: newImage()}
		r.topics[wire.UUID{}] = &topic{"t", map[int32]*partition{0: {}}}
		_ = r.applyData(value) // must not panic
	})
}
