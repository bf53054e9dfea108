//go:build soak

package simulation

import "time"

// In a soak run, about one world in six runs the real quorum.
func init() {
	faults = append(faults, fault{"voter-any", func(m *machine, rng *random, d time.Duration) {
		pick(rng, voterFaults...).inject(m, rng, d)
	}})
}
