package dynconfig

import (
	"log/slog"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/zk/znode"
)

func TestSecuredBrokerDoesNotStartWithAMalformedConfig(t *testing.T) {
	for listeners, starts := range map[string]bool{"PLAINTEXT://a:1": true, "PLAINTEXT://a:1,SSL://a:2": false} {
		run(t, func(h *harness) {
			h.store(znode.BrokerConfig(1), `{"version":1,"config":{"listener.name.ssl.ssl.client.auth":"required"`)
			static, err := config.NewBroker(props("listeners=" + listeners))
			h.must(err)
			_, err = Open(h.Context(), Options{ZooKeeper: h.zk, Logger: slog.New(slog.DiscardHandler), BrokerID: 1, Config: config.NewDynamic(static)})
			if (err == nil) != starts {
				h.Errorf("listeners %s: Open error = %v, want a start: %t", listeners, err, starts)
			}
		})
	}
}
