package config

import "fmt"

// Machine is what a broker's process may use. With the zero value, no number of threads follows it.
type Machine struct {
	Cores       int
	MemoryLimit int64 // 0: none
}

const (
	// A fetcher receives, checks and writes in turn, so it keeps at most one core busy.
	coresPerFetcher  = 4
	memoryPerFetcher = 512 << 20
	mostFetchers     = 4

	coresPerCleaner = 8
	mostCleaners    = 4

	// OffsetMapShare is the part of the memory limit that the cleaner's offset maps take by default.
	OffsetMapShare = 8
)

// FetchersPerLeader returns num.replica.fetchers. Unless that is set, it follows the machine.
func (b *Broker) FetchersPerLeader(m Machine) int {
	const key = "num.replica.fetchers"
	if b.IsSet(key) {
		return max(1, b.Int(key))
	}
	return int(max(1, min(int64(m.Cores/coresPerFetcher), m.MemoryLimit/memoryPerFetcher, mostFetchers)))
}

// CleanerThreads returns the number of cleaner threads. Those beyond log.cleaner.threads each have a
// whole offset map, so that no log needs more passes, and run only if the maps fit their share together.
func (b *Broker) CleanerThreads(m Machine) int {
	const threads, buffer = "log.cleaner.threads", "log.cleaner.dedupe.buffer.size"
	if b.IsSet(threads) || b.IsSet(buffer) {
		return b.Int(threads)
	}

	n := int64(min(m.Cores/coresPerCleaner, mostCleaners))
	if m.MemoryLimit > 0 {
		n = min(n, m.MemoryLimit/OffsetMapShare/b.Int64(buffer))
	}
	return int(max(n, 1))
}

// stepKeys may only be halved or doubled at a time (DynamicThreadPool,
// LogCleaner).
var stepKeys = []string{
	"background.threads", "log.cleaner.threads", "num.io.threads", "num.network.threads",
	"num.recovery.threads.per.data.dir", "num.replica.fetchers",
}

// runningThreads returns the number in effect for one of stepKeys.
func (b *Broker) runningThreads(key string, m Machine) int {
	switch {
	case b.IsSet(key):
	case key == "num.replica.fetchers":
		return b.FetchersPerLeader(m)
	case key == "log.cleaner.threads":
		return b.CleanerThreads(m)
	}
	return b.Int(key)
}

// checkThreads accepts a step that Kafka accepts, and one that is as small for the threads that run.
func (b *Broker) checkThreads(p *problems, next *Broker, m Machine) {
	for _, key := range stepKeys {
		if violatedStep(b.Int(key), next.Int(key)) == "" {
			continue
		}

		wanted := next.runningThreads(key, m)
		if rule := violatedStep(b.runningThreads(key, m), wanted); rule != "" {
			p.add(TooFarAtOnce, key, fmt.Sprintf("Dynamic thread count update validation failed for %s=%d, value should %s", key, wanted, rule))
		}
	}
}

// violatedStep returns the rule that a change of a number of threads breaks, or "".
func violatedStep(old, now int) string {
	switch {
	case now == old:
	case now <= 0:
		return "be at least 1"
	case now < old/2:
		return fmt.Sprintf("be at least half the current value %d", old)
	case now > old*2:
		return fmt.Sprintf("not be greater than double the current value %d", old)
	}
	return ""
}
