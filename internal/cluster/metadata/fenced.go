package metadata

import (
	"maps"
	"slices"
)

func (c *Cluster) setGone(before *Cluster) {
	c.gone = map[int32]*Broker{}
	maps.Copy(c.gone, before.gone)
	for _, b := range before.Brokers {
		c.gone[b.ID] = b
	}
	maps.DeleteFunc(c.gone, func(id int32, _ *Broker) bool { return c.Broker(id) != nil })
}

// Fenced returns the brokers that have replicas but are not alive in a view of the cluster,
// in order of id. One that this process has never seen alive has no endpoints.
func (c *Cache) Fenced(view *Cluster) []*Broker {
	fenced := map[int32]*Broker{}
	for _, t := range c.Topics() {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if fenced[id] != nil || view.Broker(id) != nil {
					continue
				}
				if fenced[id] = view.gone[id]; fenced[id] == nil {
					fenced[id] = &Broker{ID: id}
				}
			}
		}
	}
	return slices.SortedFunc(maps.Values(fenced), func(a, b *Broker) int { return int(a.ID) - int(b.ID) })
}

// Others returns a cluster of all brokers that have been seen alive, except for one.
func (c *Cluster) Others(self int32) *Cluster {
	brokers := slices.AppendSeq(slices.Clone(c.Brokers), maps.Values(c.gone))
	brokers = slices.DeleteFunc(brokers, func(b *Broker) bool { return b.ID == self })
	slices.SortFunc(brokers, func(a, b *Broker) int { return int(a.ID) - int(b.ID) })
	return &Cluster{ControllerID: -1, Brokers: brokers}
}
