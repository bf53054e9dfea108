package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/bucket"
	"barnabas/internal/protocol/wire"
)

// This file is invariant 20. A copy of a store has its mark and its snapshots, and may be mounted at its path. So the
// controller writes an object for each round, which a leader must find before it stores a chunk.

const roundsPrefix = "rounds/"

var errOtherStore = errors.New("is not the controller's")

// controllerStore takes the place of the round's object between this release and 0.13.0.
type controllerStore struct {
	Address string
	Newest  int64 // the number of its newest snapshot, or 0
}

func roundPrefix(seq int64) string { return fmt.Sprintf("%s%020d-", roundsPrefix, seq) }

// nameStore tells another leader how to recognize the controller's store. The round's first call writes the object.
func (r *round) nameStore(ctx context.Context, leader int32, tasks []*task) error {
	if leader == r.o.BrokerID {
		return nil
	}
	if r.object == "" {
		r.brokers = r.o.Metadata.Cluster()
		r.object = roundPrefix(r.next.Seq) + rand.Text() // a failed round's number is used again
		if _, err := bucket.Write(ctx, r.archive.store, r.object, []byte("\n"), bucket.Condition{}); err != nil {
			return err
		}
	}

	older, _ := r.o.BrokersBelow(wire.Level0_14)
	for _, t := range tasks {
		if slices.Contains(older, leader) {
			t.request.Store = controllerStore{r.o.Settings.Location, r.last.Seq}
		} else { // also for one that has yet to say its level, since it may have just started with a copy
			t.request.Round = r.object
		}
	}
	return nil
}

// callLeader rejects the response of a leader that has started since the round's object was written, because its store
// may be a copy that has the object.
func (r *round) callLeader(ctx context.Context, leader int32, name string, in, out any) error {
	if err := r.o.call(ctx, leader, name, in, out); err != nil || leader == r.o.BrokerID {
		return err
	}
	then, now := r.brokers.Broker(leader), r.o.Metadata.Cluster().Broker(leader)
	if then == nil || now == nil || then.Since != now.Since {
		return errors.New("it has stopped or started during the round")
	}
	return nil
}

// verifyForUpload checks that the chunks of a request would reach the controller's store.
func (s *Service) verifyForUpload(ctx context.Context, store *keyedStore, r uploadRequest) error {
	if r.Round == "" {
		return cmp.Or(s.verify(ctx, store), s.compareSnapshots(ctx, store, r))
	}

	_, err := store.Stat(ctx, r.Round)
	if errors.Is(err, bucket.ErrNotFound) { // a missing mark has the more likely causes
		return cmp.Or(s.verify(ctx, store), s.otherStore())
	}
	return err
}

// compareSnapshots is the check under a controller of release 0.13.0. It lists once for each round and store.
func (s *Service) compareSnapshots(ctx context.Context, store *keyedStore, r uploadRequest) error {
	wanted := fmt.Sprint(r.Seq, r.Store)
	if r.Store.Address == "" || s.compared.Load() == wanted {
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
	if newest != r.Store.Newest {
		return s.otherStore()
	}
	s.compared.Store(wanted)
	return nil
}

func (s *Service) otherStore() error {
	return fmt.Errorf("its store %s %w; give every broker the same store", s.o.Settings.Location, errOtherStore)
}

// expireRounds deletes the objects of the rounds before a snapshot's.
func (a *archive) expireRounds(ctx context.Context, last *snapshot) error {
	for object, err := range a.store.List(ctx, roundsPrefix) {
		if err == nil && object.Key < roundPrefix(last.Seq) {
			err = a.store.Delete(ctx, object.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
