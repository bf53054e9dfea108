package topics

import "testing"

func TestAReassignmentNeitherCausesNorHidesUnderReplication(t *testing.T) {
	type ids = []int32
	for name, c := range map[string]struct {
		partition Partition
		factor    int
		under     bool
	}{
		"growing":        {Partition{Replicas: ids{1, 2, 3}, ISR: ids{1}, Adding: ids{2, 3}}, 1, false},
		"moving":         {Partition{Replicas: ids{1, 3, 2}, ISR: ids{1, 2}, Adding: ids{3}, Removing: ids{2}}, 2, false},
		"shrinking":      {Partition{Replicas: ids{1, 2, 3}, ISR: ids{1, 3}, Removing: ids{3}}, 3, true},
		"older metadata": {Partition{Replicas: ids{1, 2}, ISR: ids{1}, Adding: ids{3}}, 2, true},
	} {
		if p := c.partition; p.ReplicationFactor() != c.factor || p.UnderReplicated() != c.under {
			t.Errorf("%s: factor %d, under-replicated %t", name, p.ReplicationFactor(), p.UnderReplicated())
		}
	}
}
