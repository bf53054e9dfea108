package backup

import (
	"errors"
	"slices"

	"barnabas/internal/protocol/wire"
)

// Release 0.12.0 takes sealed chunks for corrupt or missing ones, and would copy their records again in clear. So a
// backup begins to seal only once no such broker is left, and its snapshots then have a version that stops that release
// (invariant 19).

var errOtherSecret = errors.New("its " + secretProperty + " differs from the controller's")

// maySeal reports whether a backup that has not sealed its chunks so far can begin to.
func (r *round) maySeal() bool {
	// Kafka's brokers are below every level, but never touch the backup.
	older, unknown := r.o.BrokersBelow(wire.Level0_13)
	kafka, _ := r.o.BrokersBelow(1)
	if slices.ContainsFunc(older, func(id int32) bool { return !slices.Contains(kafka, id) }) {
		return false
	}

	// A new backup must not write in clear for a broker that is down, or that has not said its level yet. One that an
	// earlier release began waits for them, or a restart in the middle of an upgrade would leave that broker out of it.
	return r.last.Seq == 0 || len(unknown) == 0 && r.allReplicasAreLive()
}

func (r *round) allReplicasAreLive() bool {
	cluster := r.o.Metadata.Cluster()
	if len(cluster.Brokers) == 0 { // this broker has no metadata yet, so none would seem to be old or down
		return false
	}

	isDown := func(id int32) bool { return cluster.Broker(id) == nil }
	for _, t := range r.o.Metadata.Topics() {
		for _, p := range t.Partitions {
			if slices.ContainsFunc(p.Replicas, isDown) {
				return false
			}
		}
	}
	return true
}

// decideSealing sets whether the next snapshot's chunks are sealed, and the fingerprint that tells the leaders so.
func (r *round) decideSealing() {
	r.next.Sealed = r.last.Sealed || r.maySeal()
	if r.next.Sealed {
		r.fingerprint = r.archive.store.fingerprint()
	}
}

// storeForUpload returns the store to which a leader writes a request's chunks. It rejects a fingerprint that is not
// this broker's, since nobody could read what it sealed.
func (s *Service) storeForUpload(backup, fingerprint string) (store *keyedStore, err error) {
	if s.o.Settings == nil {
		return nil, ErrDisabled
	}

	if store = s.uploadStore.Load(); store == nil || store.name != backup {
		if store, err = s.o.Settings.keyedStoreOf(backup); err != nil {
			return nil, err
		}
		s.uploadStore.Store(store)
	}
	if fingerprint != "" && fingerprint != store.fingerprint() {
		return nil, errOtherSecret
	}
	return store, nil
}
