package mirror

import (
	"sync"

	"barnabas/internal/mirror/state"
)

// runners has a broker's runner of each link. It is safe for concurrent use.
type runners struct {
	state func() *state.Tree
	start func(state.LinkNode) *runner

	mu struct {
		sync.Mutex
		byLink map[string]*runner // by Link.ID; nil after close
	}
}

// update keeps a runner for each unfinished link, except one that was restored from a backup and not
// yet resumed. It replaces a runner whose source, secrets or flags have changed, without waiting for it to
// end, and has the others assign their partitions again.
func (rs *runners) update() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	links := rs.state().Links
	hadTopics := map[string]bool{} // it outlasts a runner, which the source replaces by turning cuts on or off
	for id, r := range rs.mu.byLink {
		link := links[r.link.Name]
		sameSource := link.Source == r.link.Source && link.Secrets == r.link.Secrets
		sameFlags := link.Consistent == r.link.Consistent && link.Cuts == r.link.Cuts && link.ACLs == r.link.ACLs
		ended := link.ID != id || link.Finished
		if ended || !sameSource || !sameFlags {
			r.cancel()
			hadTopics[id] = r.hadTopics.Load()
			delete(rs.mu.byLink, id)
		}
		r.reassign.Wake()
	}
	for _, link := range links {
		wanted := link.ID != "" && !link.Finished && !link.Restored
		if wanted && rs.mu.byLink != nil && rs.mu.byLink[link.ID] == nil {
			r := rs.start(link)
			r.hadTopics.CompareAndSwap(false, hadTopics[link.ID])
			rs.mu.byLink[link.ID] = r
		}
	}
}

// get returns the runner of a link, or nil.
func (rs *runners) get(linkID string) *runner {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.mu.byLink[linkID]
}

// close forgets the runners, and makes update start no more. Their context ends them.
func (rs *runners) close() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.mu.byLink = nil
}
