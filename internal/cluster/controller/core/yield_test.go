package core

import (
	"testing"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAHandoverNamesItsCause(t *testing.T) {
	for value, want := range map[string]string{
		wire.YieldDiskFull: "the leader's disk is full",
		wire.YieldDamaged:  "the leader has missing or corrupt records",
		"":                 "the leader asked to be replaced; see its log",
	} {
		var resp kmsg.LeaderAndISRResponseTopicPartition
		resp.UnknownTags.Set(wire.YieldTag, []byte(value))
		if got := yieldReason(&resp); got != want {
			t.Errorf("yieldReason(%q) = %q, want %q", value, got, want)
		}
	}
}
