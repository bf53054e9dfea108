package state

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/protocol/wire"
)

// Tree is the content of znode.Mirror. A published state is immutable, with all that it refers to.
type Tree struct {
	Root   RootNode
	Links  map[string]LinkNode
	Topics map[string]TopicNode

	Zxid      int64 // of the last change; 0 without znode.Mirror
	Version   int32
	Malformed error // while a znode cannot be read, nothing is changed
}

// RootNode is the data of znode.Mirror itself.
type RootNode struct {
	FirstProducerID int64 `json:"first_producer_id,omitempty"` // see producers.go of package mirror
}

// NewTree returns the state of a cluster without links.
func NewTree() *Tree { return &Tree{Links: map[string]LinkNode{}, Topics: map[string]TopicNode{}} }

// FollowDeletions ends the protection of a topic's history. Its cleanup configs are then copied again. It does
// nothing unless the topic keeps its history, and is stored as Mirroring.
func (s *Tree) FollowDeletions(name string) {
	t := s.Topics[name]
	if t.State != Mirroring || !t.KeepsHistory() {
		return
	}
	t.FollowsDeletions = true
	t.Configs = maps.Clone(t.Configs)
	t.Outdated = maps.Clone(t.Outdated)
	for _, key := range CleanupKeys {
		delete(t.Outdated, key)
		delete(t.Configs, key)
	}
	s.Topics[name] = t
}

// HasReplaceableShares reports whether a topic has that mark, and a link can still replace the offsets.
func (s *Tree) HasReplaceableShares(topic string) bool {
	return s.Topics[topic].ReplaceableShares && s.Follows(topic)
}

// LinksWithPoints returns the ids of the links whose recovery points may still be needed: the consistent links
// that have not finished, and those with a topic that has yet to go back.
func (s *Tree) LinksWithPoints() map[string]bool {
	ids := map[string]bool{}
	for _, link := range s.Links {
		if link.FollowsCuts() && !link.Finished {
			ids[link.ID] = true
		}
	}
	for _, t := range s.Topics {
		if t.Rewind {
			ids[t.LinkID] = true
		}
	}
	return ids
}

// ACLsFrom returns the hashes of the ACLs that the finished links from a cluster own. With all, it includes
// the unfinished links.
func (s *Tree) ACLsFrom(cluster string, all bool) (hashes []uint64) {
	for _, link := range s.Links {
		if link.Cluster == cluster && (all || link.Finished) {
			hashes = append(hashes, link.CopiedACLs...)
		}
	}
	return hashes
}

// LeftOffsetsFrom reports whether a finished link from a cluster has set records aside, and may have ended
// with groups whose offsets stand for those records. The next link must go on naming such groups.
func (s *Tree) LeftOffsetsFrom(cluster string) bool {
	inexact := func(o Omission) bool { return o.Kind == OmittedGroup && o.Effect == InexactGroup }
	for _, link := range s.Links {
		if link.Cluster != cluster || !link.Finished || !link.Truncated {
			continue
		}
		if !link.Compared || slices.ContainsFunc(slices.Concat(link.Omissions, link.Ended), inexact) {
			return true
		}
	}
	return false
}

// WritableFrom returns the sorted topics that any link has copied from a cluster, and no longer does.
func (s *Tree) WritableFrom(cluster string) (names []string) {
	for name, t := range s.Topics {
		if t.Cluster == cluster && !s.Follows(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Follows reports whether a link, which may be paused, still copies a topic.
func (s *Tree) Follows(topic string) bool {
	now := s.StateOf(s.Topics[topic])
	return now == Mirroring || now == Paused
}

// SelectTopics returns the link's topics that match a pattern and are still mirrored. It fails if the pattern
// is invalid, or if it is not empty and matches none of the link's topics, not even a finished one.
func (s *Tree) SelectTopics(link LinkNode, pattern string) ([]string, error) {
	matches, err := Matcher(pattern)
	if err != nil {
		return nil, err
	}
	if pattern != "" && !slices.ContainsFunc(s.TopicsOf(link.ID, Mirroring, Paused, Finishing, Finished), matches) {
		return nil, fmt.Errorf("no topic of link %s matches %q", link.Name, pattern)
	}
	return slices.DeleteFunc(s.TopicsOf(link.ID, Mirroring, Paused), func(name string) bool { return !matches(name) }), nil
}

// Rewinding returns the sorted names of a link's topics that have yet to go back.
func (s *Tree) Rewinding(linkID string) []string {
	return slices.DeleteFunc(s.TopicsOf(linkID, Finishing), func(name string) bool { return !s.Topics[name].Rewind })
}

// StateOf returns a topic's state, taking its link into account. A topic that is stored as Mirroring is
// Paused while its link is, and Finishing once its link has finished or is gone. The state of a zero
// TopicNode is empty.
func (s *Tree) StateOf(t TopicNode) State {
	switch link, exists := s.Links[t.Link]; {
	case t.State != Mirroring:
		return t.State
	case !exists || link.ID != t.LinkID || link.Finished:
		return Finishing
	case link.Paused:
		return Paused
	}
	return Mirroring
}

// TopicsOf returns the sorted names of a link's topics that are in one of the states.
func (s *Tree) TopicsOf(linkID string, states ...State) (names []string) {
	for name, t := range s.Topics {
		if t.LinkID == linkID && slices.Contains(states, s.StateOf(t)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Link returns the link of a name, or an error for the operator.
func (s *Tree) Link(name string) (LinkNode, error) {
	link, exists := s.Links[name]
	if !exists {
		return link, fmt.Errorf("there is no link named %q", name)
	}
	return link, nil
}

// UnfinishedLink is Link for a command that needs a link which still copies.
func (s *Tree) UnfinishedLink(name string) (LinkNode, error) {
	link, err := s.Link(name)
	if err == nil && link.Finished {
		err = fmt.Errorf("link %s has finished, and its topics are no longer mirrored", name)
	}
	return link, err
}

// SetControl replaces a partition's control.
func (s *Tree) SetControl(tp wire.TopicPartition, c Control) {
	t := s.Topics[tp.Topic]
	controls := map[int32]Control{}
	maps.Copy(controls, t.Partitions)
	controls[tp.Partition], t.Partitions = c, controls
	s.Topics[tp.Topic] = t
}

// End stops the copying of some topics. With whole, it ignores topics and stores link as finished. Any secrets
// and ACLs that link still has stay for a follow.
func (s *Tree) End(link LinkNode, topics []string, whole bool) {
	if whole {
		link.Finished = true
		s.Links[link.Name] = link
		return
	}
	for _, name := range topics {
		if t := s.Topics[name]; t.State == Mirroring {
			t.State = Finishing
			s.Topics[name] = t
		}
	}
}

// State is the state of a link or topic.
type State string

// The states.
const (
	Mirroring State = "mirroring"
	Paused    State = "paused"
	Stopped   State = "stopped"        // a topic with a partition that differs from its source
	Deleted   State = "source-deleted" // a topic that the source no longer has
	Finishing State = "finishing"      // no longer copied, and not yet writable
	Finished  State = "finished"       // writable
)
