package mirror

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/mirror/state"
)

// exportedLink is a link in a backup.
type exportedLink struct {
	Link        Link                     `json:"link"`
	Cluster     string                   `json:"source_cluster_id"`
	Secrets     map[string]string        `json:"secrets"`
	CopiedACLs  []uint64                 `json:"copied_acls"`
	Topics      map[string]state.TopicID `json:"source_topic_ids"`
	Reversed    bool                     `json:"reversed,omitempty"`
	RevokedACLs []uint64                 `json:"revoked_acls,omitempty"`
	Cuts        state.CutUse             `json:"cuts,omitempty"`
}

// Export returns the unfinished links to other clusters, with their secrets in the clear.
func (m *Manager) Export() ([]byte, error) {
	current := m.state()
	var list []exportedLink
	for _, name := range slices.Sorted(maps.Keys(current.Links)) {
		link := current.Links[name]
		if link.Finished || link.Kind != KafkaKind {
			continue
		}
		secrets, err := link.DecodeSecrets(m.o.Broker.Config.Load())
		if err != nil {
			return nil, fmt.Errorf("link %s: %w", name, err)
		}
		e := exportedLink{link.Link, link.Cluster, secrets, link.CopiedACLs, map[string]state.TopicID{}, link.Reversed, link.RevokedACLs, link.Cuts}
		for _, topic := range current.TopicsOf(link.ID, Mirroring, Paused) {
			e.Topics[topic] = current.Topics[topic].SourceID
		}
		list = append(list, e)
	}
	return json.Marshal(list)
}

// decodeLinks reads what Export has returned. A backup from before links were saved has no data.
func decodeLinks(data []byte) (list []exportedLink, err error) {
	if len(data) > 0 {
		err = json.Unmarshal(data, &list)
	}
	return list, err
}

// Import adds exported links once their topics are restored. They are paused, and contact nobody
// until they are resumed. Active controller only.
func (m *Manager) Import(ctx context.Context, data []byte) (names []string, err error) {
	list, err := decodeLinks(data)
	if err != nil {
		return nil, err
	}
	if err := m.ready(ctx); err != nil {
		return nil, err
	}
	for _, e := range list {
		link := state.LinkNode{Link: e.Link, Cluster: e.Cluster, CopiedACLs: e.CopiedACLs, Reversed: e.Reversed,
			RevokedACLs: e.RevokedACLs, Cuts: e.Cuts, Paused: true, Restored: true}
		if err := link.SetSecrets(m.o.Broker.Config.Load(), e.Secrets); err != nil {
			return names, err
		}
		restored := map[string]takeover{}
		for name, sourceID := range e.Topics {
			if t := m.state().Topics[name]; m.partitionCount(name, t) > 0 { // otherwise the restore has skipped it
				restored[name] = takeover{sourceID: sourceID, agreed: t.Copied}
			}
		}
		if err := m.add(ctx, link, restored, true); err != nil { // the restore may have appended markers
			return names, err
		}
		names = append(names, link.Name)
	}
	return names, nil
}
