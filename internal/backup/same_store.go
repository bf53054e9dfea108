package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
)

var errOtherStore = errors.New("is not the controller's")

// controllerStore tells a leader to which store the controller writes a round's snapshot.
type controllerStore struct {
	Address string
	Newest  int64 // the number of its newest snapshot, or 0
}

// roundStore is the store of one round. The number alone is not enough: the next controller uses that of an
// interrupted round again, and may have another store.
type roundStore struct {
	seq int64
	controllerStore
}

// verifyForUpload checks that the chunks of a request would reach the controller's store (invariant 20). The mark does
// not show that while a rolling restart changes the store, because the former one has it too.
func (s *Service) verifyForUpload(ctx context.Context, store *keyedStore, r uploadRequest) error {
	if err := s.verify(ctx, store); err != nil {
		return err
	}

	own, wanted := s.o.Settings.Address, roundStore{r.Seq, r.Store}
	isSealed := r.Fingerprint != ""
	if known := s.sameStore.Load(); isSealed && wanted.Address == own || known != nil && *known == wanted {
		return nil
	}

	all, err := listSnapshots(ctx, store)
	if err != nil {
		return err
	}
	var newest int64
	if len(all) > 0 {
		newest = all[len(all)-1].seq
	}

	switch {
	case isSealed && newest != wanted.Newest: // brokers may reach one store by different addresses
		return fmt.Errorf("its store %s %w, %s; give every broker the same store", own, errOtherStore, wanted.Address)

	case !isSealed && newest > 0:
		// Such a request names no store. But no controller continues a sealed backup in clear, so one that has been
		// rolled back is writing to another.
		head, err := readHead(ctx, store, newest)
		if err != nil {
			return err
		}
		if bytes.HasPrefix(head, []byte{sealedVersion}) {
			return fmt.Errorf("its store %s %w, which is not encrypted; finish the rollback", own, errOtherStore)
		}
	}

	s.sameStore.Store(&wanted)
	return nil
}
