package balance

import (
	"testing"
)

// Broker 1 is dead. Its replicas of 20 MiB take up to 25 MiB each on a broker that has just copied them.
func TestARebuildStaysWithinTheDiskLimitAsTheFileSystemCountsIt(t *testing.T) {
	const mib, total, used, size, onDisk = 1 << 20, 1000, 690, 20, 25
	c := &Cluster{Brokers: []Broker{{ID: 1}}}
	for id := int32(2); id <= 3; id++ {
		dir := Dir{Path: "/d", Total: total * mib, Usable: (total - used) * mib, Ours: true}
		c.Brokers = append(c.Brokers, Broker{ID: id, Alive: true, Dirs: []Dir{dir}})
	}
	for i := range int32(10) {
		c.Partitions = append(c.Partitions, Partition{
			Topic: "t", Partition: i,
			Replicas: []int32{2, 1}, ISR: []int32{2}, Offline: []int32{1}, Leader: 2, Size: size * mib,
			Logs: []Log{{Broker: 2, Dir: "/d", Size: size * mib}},
		})
	}
	plan := NewPlan(c, Goal{Remove: []int32{1}, Requested: &Goal{}})
	if moves := len(plan.Moves); moves == 0 || used+moves*onDisk > total*DefaultDiskLimit/100 {
		t.Errorf("%d moves fill the disk of broker 3 to %d of %d MiB", moves, used+moves*onDisk, total)
	}
}
