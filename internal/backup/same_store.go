package backup

import (
	"context"
	"errors"
	"fmt"
)

var errOtherStore = errors.New("is not the controller's")

// controllerStore tells a leader to which store the controller writes a round's snapshot.
type controllerStore struct {
	Location string
	Newest   int64 // the number of its newest snapshot, or 0
}

// verifyForUpload checks that the chunks of a request would reach the controller's store (invariant 20). The mark does
// not show that while a rolling restart changes the store, because the former one has it too.
func (s *Service) verifyForUpload(ctx context.Context, store *keyedStore, r uploadRequest) error {
	if err := s.verify(ctx, store); err != nil {
		return err
	}

	own, wanted := s.o.Settings.Location, r.Store.Location
	if wanted == "" || wanted == own || s.sameStoreIn.Load() == r.Seq {
		return nil
	}

	// Brokers may mount one directory at different paths. A snapshot's number is used in only one store.
	all, err := listSnapshots(ctx, store)
	if err != nil {
		return err
	}
	var newest int64
	if len(all) > 0 {
		newest = all[len(all)-1].seq
	}
	if newest != r.Store.Newest {
		return fmt.Errorf("its store %s %w, %s; give every broker the same store", own, errOtherStore, wanted)
	}

	s.sameStoreIn.Store(r.Seq)
	return nil
}
