package users

import (
	"context"
	"sync"
	"time"

	"barnabas/client"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const seedTimeout = 5 * time.Second

// keepFastestSeed leaves a new client the bootstrap server that responds first. franz-go tries them in
// turn, and a hung one would delay a revocation by 20 seconds. If none responds, the next request says why.
func keepFastestSeed(ctx context.Context, kafka *kgo.Client, servers string) {
	addresses := client.BootstrapAddresses(servers)
	seeds := kafka.SeedBrokers()
	if len(seeds) < 2 || len(seeds) != len(addresses) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	responded := make(chan string, len(seeds))
	var probes sync.WaitGroup
	for i, seed := range seeds {
		probes.Go(func() {
			if _, err := seed.Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}); err == nil {
				responded <- addresses[i]
				cancel()
			}
		})
	}
	probes.Wait()
	if len(responded) > 0 {
		_ = kafka.UpdateSeedBrokers(<-responded) // it has parsed this address before
	}
}
