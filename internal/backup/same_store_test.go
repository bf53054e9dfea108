package backup

import (
	"context"
	"errors"
	"strings"
	"testing"

	"barnabas/internal/bucket"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// roundIn returns round 6 of broker 1, beside broker 2 and a broker 3 of release 0.13.0.
func roundIn(store testStore) *round {
	r := &round{term: newTerm(), next: cutSnapshot(6)}
	r.last = cutSnapshot(5)
	r.archive = store.add("b", r.last)
	r.o = Options{BrokerID: 1, Settings: store.Settings, Metadata: metadata.New()}
	r.o.BrokersBelow = func(byte) (below, unknown []int32) { return []int32{3}, nil }
	setLiveBrokers(r, 1, 2, 3)
	return r
}

func setLiveBrokers(r *round, ids ...int32) {
	update := kmsg.NewPtrUpdateMetadataRequest()
	for _, id := range ids {
		update.LiveBrokers = append(update.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: id})
	}
	r.o.Metadata.Update(update)
}

func requestTo(t *testing.T, r *round, leader int32) uploadRequest {
	next := &task{request: uploadRequest{Seq: r.next.Seq}}
	must(t, r.nameStore(t.Context(), leader, []*task{next}))
	return next.request
}

// leaderIn returns the check of a leader that has a store.
func leaderIn(store testStore) func(uploadRequest) error {
	keyed, err := store.keyedStoreOf("b")
	must(store.t, err)
	s := &Service{o: Options{ClusterID: "old", Destination: Destination{Settings: store.Settings}}}
	return func(r uploadRequest) error { return s.verifyForUpload(store.t.Context(), keyed, r) }
}

func copyOf(store testStore) testStore {
	other := newStore(store.t)
	for _, key := range store.objects.Keys() {
		_, err := bucket.Write(store.t.Context(), other.Store, key, store.objects.Peek(key), bucket.Condition{})
		must(store.t, err)
	}
	return other
}

func TestALeaderUploadsToNoCopyOfTheStoreEvenAtItsLocation(t *testing.T) {
	store := newStore(t)
	failed := roundIn(store)
	requestTo(t, failed, 2)
	other := copyOf(store)

	// The next attempt has the same number.
	request := requestTo(t, &round{term: failed.term, next: failed.next}, 2)
	must(t, leaderIn(store)(request))
	if err := leaderIn(other)(request); !errors.Is(err, errOtherStore) {
		t.Errorf("error in a copy = %v, want %v", err, errOtherStore)
	}
	if err := leaderIn(newStore(t))(request); err == nil || !strings.Contains(err.Error(), "unmounted") {
		t.Errorf("error in an empty store = %v, want one about its mount", err)
	}
}

func TestALeaderThatRestartsDuringARoundCountsOnlyInTheNext(t *testing.T) {
	r := roundIn(newStore(t))
	r.o.Send = func(context.Context, int32, kmsg.Request) (kmsg.Response, error) {
		response := kmsg.NewPtrDescribeClusterResponse()
		response.UnknownTags.Set(command.Tag, []byte("{}"))
		return response, nil
	}
	upload := func(r *round) error {
		return r.callLeader(t.Context(), 2, uploadCommand, requestTo(t, r, 2), new(uploadResponse))
	}
	must(t, upload(r))

	setLiveBrokers(r, 1, 3)
	setLiveBrokers(r, 1, 2, 3)
	if err := upload(r); err == nil {
		t.Error("error after a restart = nil, want one, since a copy may have the round's object by now")
	}
	must(t, upload(&round{term: r.term, next: r.next}))
}

func TestTheNewestSnapshotsAreComparedBesideThePreviousRelease(t *testing.T) {
	store := newStore(t)
	request := requestTo(t, roundIn(store), 3)
	if request.Round != "" {
		t.Errorf("object for an older leader = %q, want none, since it would reject the field", request.Round)
	}

	behind, ahead := newStore(t), copyOf(store)
	behind.add("b", cutSnapshot(4))
	ahead.add("b", cutSnapshot(7))
	for name, other := range map[string]testStore{"behind": behind, "ahead": ahead} {
		verify := leaderIn(other)
		for range 2 { // a rejection must not be remembered as a success
			if err := verify(request); !errors.Is(err, errOtherStore) {
				t.Errorf("error in a store that is %s = %v, want %v", name, err, errOtherStore)
			}
		}
	}

	// The next controller uses the number of an interrupted round again.
	verify := leaderIn(store)
	must(t, verify(request))
	request.Store = controllerStore{"a new store", 0}
	if err := verify(request); !errors.Is(err, errOtherStore) {
		t.Errorf("error under the next controller = %v, want %v", err, errOtherStore)
	}
}

func TestOnlyTheObjectsOfEarlierRoundsExpire(t *testing.T) {
	store := newStore(t)
	r := roundIn(store)
	objects := func() int { return strings.Count(strings.Join(store.objects.Keys(), " "), roundsPrefix) }
	requestTo(t, r, 1)
	if got := objects(); got != 0 {
		t.Errorf("objects for the controller's own uploads = %d, want 0", got)
	}

	requestTo(t, r, 2)
	requestTo(t, r, 2)
	running := requestTo(t, &round{term: r.term, next: cutSnapshot(8)}, 2)
	must(t, r.archive.expireRounds(t.Context(), cutSnapshot(7)))
	if got := objects(); got != 1 {
		t.Errorf("objects after a sweep = %d, want 1", got)
	}
	must(t, leaderIn(store)(running))
}
