package metrics

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"barnabas/internal/api"
	"barnabas/internal/cluster/health"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
)

func (s *Service) serveReadiness(w http.ResponseWriter, r *http.Request) {
	// A misspelled parameter must not let a rolling restart proceed.
	inSync := slices.Contains([]string{"in-sync", "in-sync=", "in-sync=1", "in-sync=true"}, r.URL.RawQuery)
	if !inSync && !slices.Contains([]string{"", "in-sync=0", "in-sync=false"}, r.URL.RawQuery) {
		http.Error(w, "invalid query: the only parameter is in-sync", http.StatusBadRequest)
	} else if err := s.ready(inSync); err != nil {
		http.Error(w, "not ready: "+err.Error(), http.StatusServiceUnavailable)
	} else {
		fmt.Fprintln(w, "ok")
	}
}

func (s *Service) ready(inSync bool) error {
	state, src := State(s.state.Load()), s.sources.Load()
	// A broker that has lost the quorum still serves clients.
	if err := s.quorumReady(inSync); err != nil && (src == nil || inSync) {
		return err
	}

	switch {
	case state == Running && src == nil && inSync: // process.roles=controller
		return s.voters.Security().CheckKeys()
	case state == Running && src == nil:
		return nil
	case state == Starting:
		return errors.New("starting")
	case state == Recovery:
		return errors.New("recovering logs or waiting to register")
	case state != Running || src == nil:
		return errors.New("shutting down")
	case src.Health.Connectivity() == health.Excluded:
		return api.ErrExcluded
	case !src.Registered():
		return errors.New("not registered in ZooKeeper")
	case src.Metadata.Cluster().Broker(src.ID) == nil:
		return errors.New("waiting for metadata from the controller")
	case !inSync:
		return nil
	case src.ZooKeeper.StateName() != "CONNECTED": // the controller may have stopped sending metadata
		return errors.New("disconnected from ZooKeeper, so the ISRs are unknown")
	}

	// The next node of a rolling restart may be the last one that admits OAuth clients.
	if err := cmp.Or(src.Security.CheckKeys(), s.voters.Security().CheckKeys()); err != nil {
		return err
	}

	const listed = 10
	if lagging := outOfSync(src); len(lagging) > 0 {
		return fmt.Errorf("out of the ISR of, or repairing, %d partitions, including %s", len(lagging), strings.Join(lagging[:min(len(lagging), listed)], ", "))
	}
	return nil
}

// outOfSync names the broker's replicas that are not serving, not in the ISR or being repaired,
// except for those that a reassignment is still adding.
func outOfSync(b *Sources) (names []string) {
	b.Metadata.Changed() // waits for an update in progress, which publishes brokers before topics
	for _, t := range b.Metadata.Topics() {
		for _, p := range t.Partitions {
			if !slices.Contains(p.Replicas, b.ID) {
				continue
			}
			tp := wire.TopicPartition{Topic: t.Name, Partition: p.Index}
			if local := b.Replicas.Partition(tp); local != nil {
				v := local.View()
				serving := v.Role == replica.Leader || v.Role == replica.Follower && p.Leader >= 0
				if serving && slices.Contains(p.ISR, b.ID) && !local.Repairing() || slices.Contains(v.Adding, b.ID) {
					continue
				}
			}
			names = append(names, tp.String())
		}
	}
	return names
}
