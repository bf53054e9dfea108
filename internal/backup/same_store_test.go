package backup

import (
	"errors"
	"testing"

	"barnabas/internal/bucket"
)

func TestALeaderUploadsOnlyToTheControllersStore(t *testing.T) {
	for name, c := range map[string]struct {
		own        []int64 // the snapshots in the leader's store
		controller controllerStore
		want       error
	}{
		"the same address":            {[]int64{4}, controllerStore{"memory", 5}, nil},
		"another path":                {[]int64{4, 5}, controllerStore{"other", 5}, nil},
		"another path to a new store": {nil, controllerStore{"other", 0}, nil},
		"the former of a new store":   {[]int64{4, 5}, controllerStore{"other", 0}, errOtherStore},
		"the former of a used store":  {[]int64{4}, controllerStore{"other", 5}, errOtherStore},
		"the original of a copy":      {[]int64{4, 5}, controllerStore{"other", 4}, errOtherStore},
		"a store that is only marked": {nil, controllerStore{"other", 5}, errOtherStore},
	} {
		verify := leaderWithSnapshots(t, true, c.own...)
		for range 2 { // a rejection must not be remembered as a success
			if err := verify(c.controller); !errors.Is(err, c.want) {
				t.Errorf("%s: error = %v, want %v", name, err, c.want)
			}
		}
	}
}

func TestALeaderChecksTheStoreOfTheNextControllerInTheSameRound(t *testing.T) {
	verify := leaderWithSnapshots(t, true, 5)
	must(t, verify(controllerStore{"another path", 5}))
	if err := verify(controllerStore{"a new store", 0}); !errors.Is(err, errOtherStore) {
		t.Errorf("error = %v, want %v", err, errOtherStore)
	}
}

func TestALeaderAddsNoClearChunksToASealedBackup(t *testing.T) {
	for sealed, want := range map[bool]error{false: nil, true: errOtherStore} {
		if err := leaderWithSnapshots(t, sealed, 5)(controllerStore{}); !errors.Is(err, want) {
			t.Errorf("error in a backup with sealed = %t: %v, want %v", sealed, err, want)
		}
	}
	if err := leaderWithSnapshots(t, false)(controllerStore{}); err != nil {
		t.Errorf("error in a new backup = %v, want none", err)
	}
}

func TestBucketsOfOneNameOnTwoServersHaveDifferentAddresses(t *testing.T) {
	addressAt := func(endpoint string) string {
		properties := map[string]string{
			secretProperty: "0123456789abcdef", "backup.storage.s3.bucket.name": "backups", "backup.storage.s3.endpoint.url": endpoint,
			"backup.storage.aws.access.key.id": "id", "backup.storage.aws.secret.access.key": "key",
		}
		settings, err := ParseSettings(func(name string) string { return properties[name] })
		must(t, err)
		return settings.Address
	}

	if first, second := addressAt("http://127.0.0.1:1"), addressAt("http://127.0.0.1:2"); first == second {
		t.Errorf("both addresses = %q, want different ones", first)
	}
}

// leaderWithSnapshots returns the check of a leader at the address "memory", for the requests of round 6.
// Those that name no store are for clear chunks.
func leaderWithSnapshots(t *testing.T, sealed bool, numbers ...int64) func(controllerStore) error {
	store := newStore(t)
	store.Address = "memory"
	a, err := store.open("b")
	must(t, err)
	must(t, bucket.Mark(t.Context(), a.store, "cluster"))
	for _, seq := range numbers {
		snapshot := cutSnapshot(seq)
		snapshot.Sealed = sealed
		must(t, a.write(t.Context(), snapshot))
	}

	s := &Service{o: Options{ClusterID: "cluster", Destination: Destination{Settings: store.Settings}}}
	return func(c controllerStore) error {
		r := uploadRequest{Seq: 6, Store: c}
		if c.Address != "" {
			r.Fingerprint = a.store.fingerprint()
		}
		return s.verifyForUpload(t.Context(), a.store, r)
	}
}
