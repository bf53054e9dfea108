package client

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOnlyANativeOptionThatEndsIdempotenceCancelsTheShortTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		option kgo.Opt
		want   time.Duration
	}{
		"cancellation":   {kgo.AllowIdempotentProduceCancellation(), 10 * time.Second},
		"no idempotence": {kgo.DisableIdempotentWrite(), 0},
	} {
		var config producerConfig
		config.logger = slog.New(slog.DiscardHandler)
		config.native = []kgo.Opt{c.option}
		config.idempotent = true
		config.failoverTimeout = 10 * time.Second
		config.idempotenceChoices()
		if config.failoverTimeout != c.want {
			t.Errorf("with %s, the timeout is %v, want %v", name, config.failoverTimeout, c.want)
		}
	}
}
