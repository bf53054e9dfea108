package balance

// Load is a live broker with the replicas and preferred leaders that it already has.
type Load struct {
	ID                int32
	Rack              string
	Replicas, Leaders int
	// Seconds counts the partitions that it leads by their second replica.
	Seconds map[int32]int
}

// Place adjusts a new topic's assignment, so that it is even over the racks and evens out
// the brokers' totals as far as the topic's own balance allows.
// brokers are ordered by id.
func Place(brokers []Load, assignment [][]int32) [][]int32 {
	c := &Cluster{Partitions: make([]Partition, len(assignment))}
	for _, b := range brokers {
		c.Brokers = append(c.Brokers, Broker{ID: b.ID, Rack: b.Rack, Alive: true})
	}
	for i, replicas := range assignment {
		c.Partitions[i] = Partition{Replicas: replicas, ISR: replicas, Leader: replicas[0]}
	}

	s := newState(c, Goal{Balance: true})
	failovers := map[failover]int{}
	for i, b := range brokers {
		s.nodes[i].replicas += b.Replicas
		s.nodes[i].leaders = b.Leaders
		for id, n := range b.Seconds {
			failovers[failover{b.ID, id}] = n
		}
	}

	s.eachTopic(s.spreadRacks)
	s.evenReplicas()
	s.evenLeaders()
	s.spreadFollowers(failovers)

	placed := make([][]int32, len(assignment))
	for i, p := range s.parts {
		for _, r := range p.slots {
			placed[i] = append(placed[i], s.nodes[r.node].ID)
		}
	}
	return placed
}
