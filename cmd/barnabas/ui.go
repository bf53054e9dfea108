package main

import (
	"fmt"
	"log/slog"
	"net"

	"barnabas/internal/broker"
	"barnabas/internal/config"
	"barnabas/internal/launch/preflight"
	"barnabas/internal/ui"
)

// loadReport is preflight.Load with the findings on the web UI, which is no part of the broker.
func loadReport(in preflight.Input) *preflight.Report {
	r := preflight.Load(in)
	r.LoadDeclared()
	if len(r.Errors) > 0 || r.Config.ControllerOnly() {
		return r
	}
	switch warning, err := ui.CheckBroker(r.Config); {
	case err != nil:
		r.Errors = append(r.Errors, preflight.Finding{Key: "ui.listen", Message: err.Error()})
	case warning != "":
		r.Warnings = append(r.Warnings, preflight.Finding{Key: "ui.listen", Message: warning})
	}
	return r
}

// probeUIPort fails before the broker joins the cluster if the UI's port is taken.
func probeUIPort(c *config.Broker) error {
	if c.String("ui.listen") == "" || c.ControllerOnly() {
		return nil
	}
	probe, err := net.Listen("tcp", c.String("ui.listen"))
	if err != nil {
		return fmt.Errorf("ui.listen: %w", err)
	}
	return probe.Close()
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
