package api

import "testing"

func TestTheEpochOfStopReplica4IsReadInKafkasOrderAndInThatOfEarlierReleases(t *testing.T) {
	for _, c := range []struct {
		sender     string
		fields     []byte // those after the controller's id
		seen, want int32
	}{
		{"Kafka", []byte{0, 0, 0, 0, 7}, 7, 7},
		{"Kafka, deposed", []byte{0, 0, 0, 0, 7}, 8, 7},
		{"Kafka, whose epoch ends in a zero", []byte{0, 0, 0, 1, 0}, 256, 256},
		{"0.7.0", []byte{0, 0, 0, 7, 0}, 7, 7},
		{"0.7.0, deposed", []byte{0, 0, 0, 7, 0}, 8, 7},
		{"0.7.0, whose epoch ends in a zero", []byte{0, 0, 1, 0, 0}, 256, 256},
	} {
		if got := stopReplicaEpoch(append(int32s(1), c.fields...), c.seen); got != c.want {
			t.Errorf("epoch of %s = %d, want %d", c.sender, got, c.want)
		}
	}
}
