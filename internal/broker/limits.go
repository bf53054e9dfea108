package broker

import (
	"barnabas/internal/config"
	"barnabas/internal/server"
)

func (b *Broker) limits(c *config.Broker, of *server.AddressLimits) server.Limits {
	ofListener := map[string]int{}
	for _, l := range c.Listeners() {
		ofListener[l.Name] = b.descriptors.Bound(c.ForListener(l.Name).Int("max.connections"))
	}
	return server.Limits{
		MaxRequestBytes: c.Int("socket.request.max.bytes"),
		MaxIdle:         c.Duration("connections.max.idle.ms"),
		MaxConnections:  b.descriptors.Bound(c.Int("max.connections")),
		Descriptors:     b.descriptors.Connections,
		MaxOfListener:   ofListener,
		MaxPerIP:        c.Int("max.connections.per.ip"),
		CreationRates:   creationRates(c),
		MaxPerIPOf:      of.ByAddress(),
	}
}
