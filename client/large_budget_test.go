package client

import (
	"testing"
	"time"
)

func TestLargeBatchesFitTheSpeedOfTheLink(t *testing.T) {
	const records, recordBytes = 400, 20_000
	for bytesPerSecond, maxFlushes := range map[int]int{20_000: 200, 60_000: 200, 500_000: 20, 100_000_000: 10} {
		var budget largeBudget
		flushes := 0
		for range records {
			if !budget.add(recordBytes) {
				continue
			}

			took := 50*time.Millisecond + time.Duration(budget.held)*time.Second/time.Duration(bytesPerSecond)
			if took > 3*time.Second {
				t.Fatalf("at %d B/s: a flush took %v, want at most 3s", bytesPerSecond, took)
			}
			budget.flushed(took)
			flushes++
		}

		if flushes > maxFlushes {
			t.Errorf("at %d B/s: flushes = %d, want at most %d", bytesPerSecond, flushes, maxFlushes)
		}
	}
}
