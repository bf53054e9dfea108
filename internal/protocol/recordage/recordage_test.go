package recordage

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/command"
)

func TestAMissingAgeIsNotZero(t *testing.T) {
	positions := []Position{{Partition: 0}, {Partition: 1}}
	if worst, known := (Ages{positions[0]: 0}).Worst(positions); known {
		t.Errorf("worst = %v, want it unknown", worst)
	}
	if worst, _ := (Ages{positions[0]: time.Hour}).Worst(positions); worst != time.Hour {
		t.Errorf("worst = %v, want the lower bound of 1h", worst)
	}
}

func TestRequestsFitWithTheLongestNames(t *testing.T) {
	for _, group := range []string{"", "g", strings.Repeat("\x01", 300)} {
		longest := Position{strings.Repeat("t", 249), math.MaxInt32, math.MaxInt64, math.MaxInt64, true, group, true}
		sent := 0
		for _, request := range split(slices.Repeat([]Position{longest}, 3000)) {
			sent += len(request)
			if text, err := json.Marshal(request); err != nil || len(text) > command.MaxRequest {
				t.Errorf("request = %d bytes, %v; want at most %d", len(text), err, command.MaxRequest)
			}
		}
		if sent != 3000 {
			t.Errorf("positions = %d, want 3000", sent)
		}
	}
}
