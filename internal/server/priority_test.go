package server

import (
	"testing"

	"barnabas/internal/api"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAProbeKeepsItsPriorityOnlyWhileItSendsNothingElse(t *testing.T) {
	c := &conn{clientID: wire.ProbeClientID, s: &Server{o: Options{Broker: &api.Broker{}}}}
	c.in.c = c
	for i, step := range []struct {
		key  kmsg.Key
		want priority
	}{
		{kmsg.ApiVersions, interBroker}, {kmsg.ApiVersions, interBroker}, {kmsg.Produce, ordinary},
		{kmsg.AlterPartition, interBroker}, {kmsg.ApiVersions, interBroker}, {kmsg.Metadata, interBroker},
	} {
		if c.promote(int16(step.key)); c.priority.Load() != step.want {
			t.Errorf("step %d: priority %d, want %d", i, c.priority.Load(), step.want)
		}
	}
}
