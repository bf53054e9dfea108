package broker

import (
	"context"
	"math"

	"barnabas/internal/config"
	"barnabas/internal/server"
	"barnabas/internal/sys/admission"
)

// enoughConnections is the capacity below which a broker without max.connections
// logs a warning.
const enoughConnections = 1000

// Admission returns the broker's resource limits, for ports that the caller serves.
func (b *Broker) Admission() *admission.Controller { return b.admission }

// shareResources divides the descriptors among the ports and the logs. It follows
// loadMetricsRules, which determines the HTTP ports.
func (b *Broker) shareResources(context.Context) error {
	c, httpPorts := b.config.Load(), b.metrics.Ports()
	for _, address := range []string{c.String("ui.listen"), c.String("schema.registry.listen")} {
		if address != "" {
			httpPorts++
		}
	}

	limit := admission.DescriptorLimit()
	httpConnections := httpPorts * admission.HTTPShare(limit)
	if c.String("rest.listen") != "" {
		httpConnections += admission.ProxyShare(limit)
	}

	b.descriptors = admission.ShareDescriptors(limit, c.EmbeddedKeeper() && !c.BrokerOnly(), httpConnections)
	b.admission = admission.New(b.log)
	return nil
}

// requestMemory returns queued.max.request.bytes, or its default under the memory limit.
func requestMemory(c *config.Broker, memoryLimit int64) int64 {
	const key = "queued.max.request.bytes"
	if n := c.Int64(key); n > 0 && (c.IsSet(key) || n <= memoryLimit/8) {
		return n
	}
	return server.DefaultBudget(memoryLimit)
}

// warnIfFewDescriptors logs if the open file limit keeps max.connections out of reach.
func (b *Broker) warnIfFewDescriptors(c *config.Broker) {
	wanted := c.Int("max.connections")
	if wanted == math.MaxInt32 {
		wanted = enoughConnections
	}
	if d := b.descriptors; d.Connections < wanted {
		b.log.Warn("the open file limit restricts connections; raise it (ulimit -n, LimitNOFILE)",
			"connections", d.Connections, "max_connections", c.Int("max.connections"), "limit", d.Limit)
	}
}

// keeperMemory returns the budget of the embedded ZooKeeper's connections. The
// minimum holds the largest response and request.
func keeperMemory() int { return int(min(max(admission.MemoryLimit()/8, 24<<20), 256<<20)) }
