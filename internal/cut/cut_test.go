package cut

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
)

func TestResume(t *testing.T) {
	p := Partition{Epoch: 3, Start: 50, Stable: 90, End: 100}
	for _, c := range []struct {
		name             string
		copied, consumed int64
		log              Log
		start            int64
		err              error
	}{
		{"nothing has happened", 70, 60, Log{3, 50, 50, true}, 50, nil},
		{"what was deleted before the cut is not needed", 20, 60, Log{3, 50, 50, true}, 50, nil},
		{"a purge of copied records leaves the cut's start", 70, 60, Log{3, 70, 70, false}, 50, nil},
		{"purged records are still on disk", 70, 60, Log{3, 120, 50, true}, 50, nil},
		{"all was copied before the purge", 100, 60, Log{3, 120, 120, false}, 50, nil},
		{"purged after the hold ended", 70, 100, Log{3, 80, 80, false}, 80, ErrDeleted},
		{"retention took what a group had yet to read", 70, 60, Log{3, 80, 80, true}, 80, ErrDeleted},
		{"retention took what the groups had read", 70, 80, Log{3, 80, 80, true}, 80, nil},
		{"retention took all, and no group reads", 70, 100, Log{3, 120, 120, true}, 120, nil},
		{"another leader", 70, 60, Log{4, 50, 50, true}, 50, ErrLeaderChanged},
	} {
		if start, err := p.Resume(c.copied, c.consumed, c.log); start != c.start || err != c.err {
			t.Errorf("%s: start %d, %v; want %d, %v", c.name, start, err, c.start, c.err)
		}
	}
}

func TestCheckCompaction(t *testing.T) {
	p := Partition{Stable: 90, End: 100}
	for _, c := range []struct {
		name             string
		first, compacted int64
		want             error
	}{
		{"up to the last stable offset", 0, 90, nil},
		{"into a transaction that a restore aborts", 0, 91, ErrCompacted},
		{"beyond the cut", 95, 200, ErrCompacted},
		{"only what was copied before", 95, 95, nil},
		{"after the whole cut was copied", 100, 200, nil},
	} {
		if err := p.CheckCompaction(c.first, c.compacted); err != c.want {
			t.Errorf("%s: CheckCompaction = %v, want %v", c.name, err, c.want)
		}
	}
}

func TestAssemble(t *testing.T) {
	read := func(broker int32, id string, epoch int32) map[int32][]reading {
		readings := map[int32][]reading{1: nil, 2: nil}
		readings[broker] = []reading{{wire.TopicPartition{Topic: "t"}, id, Partition{epoch, 1, 2, 3}}}
		return readings
	}
	stored := func(name string, known int, broker, epoch int32) storedTopic {
		return storedTopic{name, "id", []leadership{{broker, epoch}}, known}
	}
	nothing := map[int32][]reading{1: nil, 2: nil}
	for _, c := range []struct {
		name     string
		stored   storedTopic
		readings map[int32][]reading
		want     string
	}{
		{"read by its leader", stored("t", 1, 1, 4), read(1, "id", 4), "[{4 1 2 3}]"},
		{"read by a former leader", stored("t", 1, 2, 5), read(1, "id", 4), "has changed"},
		{"read in a former epoch", stored("t", 1, 1, 6), read(1, "id", 4), "has changed"},
		{"read of an earlier topic of its name", stored("t", 1, 1, 0), read(1, "other", 0), "has changed"},
		{"offline", stored("t", 1, -1, 5), nothing, "has no leader"},
		{"known, and not read", stored("t", 1, 1, 0), nothing, "has changed"},
		{"created, and read", stored("t", 0, 1, 0), read(1, "id", 0), "[{0 1 2 3}]"},
		{"created after the reading", stored("t", 0, 1, 0), nothing, "[{0 0 0 0}]"},
		{"created, without a first leader", stored("t", 0, -1, -1), nothing, "[{0 0 0 0}]"},
		{"created on a broker that took no part", stored("t", 0, 3, 0), nothing, "has changed"},
		{"created, with a second leader", stored("t", 0, 1, 1), nothing, "has changed"},
		{"a new coordinator has had no lease", stored(topicname.Transactions, 0, 1, 0), nothing, "has changed"},
	} {
		topics, err := assemble([]storedTopic{c.stored}, c.readings)
		if got := fmt.Sprint(topics["id"].Partitions, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: assembled partitions and error = %s, want %s", c.name, got, c.want)
		}
	}
}
