package recordage

import (
	"testing"
	"time"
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
