package core

import (
	"cmp"
	"slices"
)

// replicaStates are the states of a partition's replicas, sorted by broker. A map would take
// several times the memory, for every partition of the cluster.
type replicaStates []stateOnBroker

type stateOnBroker struct {
	broker int32
	state  replicaState
}

func (s replicaStates) find(broker int32) (i int, found bool) {
	return slices.BinarySearchFunc(s, broker, func(e stateOnBroker, id int32) int { return cmp.Compare(e.broker, id) })
}

// of returns replicaAbsent for a broker that has no state.
func (s replicaStates) of(broker int32) replicaState {
	if i, found := s.find(broker); found {
		return s[i].state
	}
	return replicaAbsent
}

func (s *replicaStates) set(broker int32, state replicaState) {
	i, found := s.find(broker)
	if found {
		(*s)[i].state = state
		return
	}
	*s = slices.Insert(*s, i, stateOnBroker{broker, state})
}

func (s *replicaStates) remove(broker int32) {
	if i, found := s.find(broker); found {
		*s = slices.Delete(*s, i, i+1)
	}
}
