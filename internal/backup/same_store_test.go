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
		"the same location":            {[]int64{4}, controllerStore{"memory", 5}, nil},
		"a controller that names none": {[]int64{4}, controllerStore{}, nil},
		"another path":                 {[]int64{4, 5}, controllerStore{"other", 5}, nil},
		"another path to a new store":  {nil, controllerStore{"other", 0}, nil},
		"the former of a new store":    {[]int64{4, 5}, controllerStore{"other", 0}, errOtherStore},
		"the former of a used store":   {[]int64{4}, controllerStore{"other", 5}, errOtherStore},
		"the original of a copy":       {[]int64{4, 5}, controllerStore{"other", 4}, errOtherStore},
		"a store that is only marked":  {nil, controllerStore{"other", 5}, errOtherStore},
	} {
		store := newStore(t)
		a, err := store.open("b")
		must(t, err)
		must(t, bucket.Mark(t.Context(), a.store, "cluster"))
		for _, seq := range c.own {
			must(t, a.write(t.Context(), cutSnapshot(seq)))
		}

		s := &Service{o: Options{ClusterID: "cluster", Destination: Destination{Settings: store.Settings}}}
		for range 2 { // a rejection must not be remembered as a success
			if err := s.verifyForUpload(t.Context(), a.store, uploadRequest{Seq: 6, Store: c.controller}); !errors.Is(err, c.want) {
				t.Errorf("%s: error = %v, want %v", name, err, c.want)
			}
		}
	}
}
