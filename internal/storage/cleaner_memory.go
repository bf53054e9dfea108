package storage

import "barnabas/internal/config"

// The parts of the memory limit that the cleaner's offset maps may take. While a map grows,
// it needs half as much again.
const (
	defaultMapShare = config.OffsetMapShare
	largestMapShare = 3
)

// offsetMapBytes returns the memory for the offset maps of log.cleaner.threads. A smaller map
// only costs more passes, whereas a map that does not fit ends the process at every restart.
func (m *Manager) offsetMapBytes(b *config.Broker) int64 {
	const key = "log.cleaner.dedupe.buffer.size"
	wanted := b.Int64(key)
	if m.o.MemoryLimit <= 0 {
		return wanted
	}
	if !b.IsSet(key) {
		return min(wanted, m.o.MemoryLimit/defaultMapShare)
	}
	most := m.o.MemoryLimit / largestMapShare
	if wanted > most {
		m.o.Logger.Warn("log.cleaner.dedupe.buffer.size exceeds a third of the memory limit; using that third",
			"configured_bytes", wanted, "used_bytes", most)
	}
	return min(wanted, most)
}

func (m *Manager) cleanerThreads(b *config.Broker) int {
	return b.CleanerThreads(config.Machine{Cores: m.o.Cores, MemoryLimit: m.o.MemoryLimit})
}
