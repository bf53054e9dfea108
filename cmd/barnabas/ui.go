package main

import (
	"fmt"
	"log/slog"
	"net"

	"barnabas/internal/broker"
	"barnabas/internal/config"
	"barnabas/internal/launch/preflight"
	"barnabas/internal/restproxy"
	"barnabas/internal/ui"
)

// loadReport is preflight.Load with the findings on the web UI and the REST proxy, which are no parts of the broker.
func loadReport(in preflight.Input) *preflight.Report {
	r := preflight.Load(in)
	r.LoadDeclared()
	if len(r.Errors) > 0 || r.Config.ControllerOnly() {
		return r
	}

	check := func(key string, checkBroker func(*config.Broker) (warning string, err error)) {
		switch warning, err := checkBroker(r.Config); {
		case err != nil:
			r.Errors = append(r.Errors, preflight.Finding{Key: key, Message: err.Error()})
		case warning != "":
			r.Warnings = append(r.Warnings, preflight.Finding{Key: key, Message: warning})
		}
	}
	check("ui.listen", ui.CheckBroker)
	check("rest.listen", restproxy.CheckBroker)
	return r
}

// probeClientPorts fails before the broker joins the cluster if the port of the UI or of the REST
// proxy is taken. Both probes stay open until it returns, in case the two have the same port.
func probeClientPorts(c *config.Broker) error {
	for _, key := range []string{"ui.listen", "rest.listen"} {
		if c.String(key) == "" || c.ControllerOnly() {
			continue
		}
		probe, err := net.Listen("tcp", c.String(key))
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		defer probe.Close()
	}
	return nil
}

// startUI serves ui.listen. url is empty if that is unset.
func startUI(c *config.Broker, b *broker.Broker, logger *slog.Logger) (url string, stop func(), err error) {
	if c.ControllerOnly() {
		return "", func() {}, nil
	}
	info := b.Info()
	options, err := ui.FromBroker(c, info.Advertised, info.Keeper)
	if options == nil {
		return "", func() {}, err
	}
	options.Admission = b.Admission()
	options.AddLocalRoutes(info.Advertised, info.Listeners, info.Registry)
	s, err := ui.Start(*options, logger)
	if err != nil {
		return "", nil, fmt.Errorf("ui.listen: %w", err)
	}
	return s.URL(), s.Close, nil
}
