package main

import (
	"fmt"
	"log/slog"
	"time"

	"barnabas/internal/broker"
	"barnabas/internal/config"
	"barnabas/internal/restproxy"
	"barnabas/internal/weblogin"
)

// restDrain is how long a broker that stops waits for the REST proxy's requests. It covers their
// retries, but not a slow body: the broker must still hand over its partitions before it is killed.
const restDrain = 20 * time.Second

// startRESTProxy serves rest.listen. url is empty if that is unset.
func startRESTProxy(c *config.Broker, b *broker.Broker, logger *slog.Logger) (url string, stop func(drain time.Duration), err error) {
	if c.String("rest.listen") == "" || c.ControllerOnly() {
		return "", func(time.Duration) {}, nil
	}
	info := b.Info()
	options, err := restproxy.FromBroker(c, info.Advertised)
	if err != nil {
		return "", nil, err
	}

	options.Admission = b.Admission()
	options.Routes = weblogin.LocalRoutes(info.Advertised, info.Listeners, "")
	s, err := restproxy.Start(*options, logger)
	if err != nil {
		return "", nil, fmt.Errorf("rest.listen: %w", err)
	}
	return s.URL(), s.Close, nil
}
