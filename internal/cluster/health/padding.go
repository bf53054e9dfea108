package health

import "slices"

// paddedPeers is how many peers a broker tests with large packets in each timeout. Two that
// test the same broker confirm its fault, so four leave room for other failures.
const paddedPeers = 4

// peersToPad returns the peers that a broker tests with large packets in a round, which lasts
// one timeout. brokers has the ids of all, in order, self among them.
//
// The brokers form a ring, and each takes the peers at the same distances ahead of it. So
// as many test it as it tests, if they agree on the round. The distances advance with each
// round, and reach all p peers in any ceil(p/paddedPeers) consecutive ones.
func peersToPad(brokers []int32, self int32, round uint64) (ids []int32) {
	position, peers := slices.Index(brokers, self), len(brokers)-1
	for i := range min(paddedPeers, peers) {
		distance := 1 + int((round*paddedPeers+uint64(i))%uint64(peers))
		ids = append(ids, brokers[(position+distance)%len(brokers)])
	}
	return ids
}
