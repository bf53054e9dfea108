package interbroker

// BrokersBelow returns the other live brokers whose wire.ExtensionLevel is below level, as Kafka's
// always is, and those that have yet to identify themselves.
func (c *Client) BrokersBelow(level byte) (below, unknown []int32) {
	k := &c.identities
	cluster := c.o.Metadata.Cluster()

	k.mu.Lock()
	defer k.mu.Unlock()
	for _, b := range cluster.Brokers {
		switch r := k.mu.known[b.ID]; {
		case b.ID == c.o.BrokerID:
		case r.versions == nil || r.since != b.Since:
			unknown = append(unknown, b.ID)
		case r.versions.ExtensionLevel() < level:
			below = append(below, b.ID)
		}
	}
	return below, unknown
}
