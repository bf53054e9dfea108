package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/launch/preflight"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const healthTimeout = 5 * time.Second

func healthCommand() *cli.Command {
	return localCommand("health", "Check that the local broker responds", cli.Action{
		Operands: "[server.properties]",
		Details: "The exit status is 1 if the broker with this configuration does not respond on its listener. The check needs no " +
			"credentials, so it suits a container's health check. For readiness and in-sync state use /readyz of http.listen.",
		Examples: []string{"barnabas health server.properties"},
	}, []cli.Option{overrideOption, fromEnvOption}, runHealth)
}

func runHealth(c *cli.Call) error {
	in, err := readInput(c)
	if err != nil {
		return err
	}
	report := preflight.Load(in)
	if err := report.Err(); err != nil {
		return err
	}

	listeners := report.Config.Listeners()
	if report.Config.ControllerOnly() {
		listeners = report.Config.Quorum().Listeners
	}
	l := listeners[max(0, slices.IndexFunc(listeners, func(l config.Listener) bool { return !usesTLS(l) }))]
	if err := probe(l); err != nil {
		return fmt.Errorf("listener %s does not respond: %w", l, err)
	}
	return nil
}

func usesTLS(l config.Listener) bool { return strings.HasSuffix(l.Protocol.String(), "SSL") }

// probe sends ApiVersions, which needs no authentication. Connecting alone proves
// nothing: the kernel accepts connections while the broker recovers or hangs.
func probe(l config.Listener) error {
	if l.Host == "" || net.ParseIP(l.Host).IsUnspecified() {
		l.Host = "127.0.0.1"
	}
	conn, err := net.DialTimeout("tcp", l.Address(), healthTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(healthTimeout))
	wantsCertificate := false
	if usesTLS(l) {
		// The probe sends no secret and trusts no content, so it needs no trust store.
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			wantsCertificate = true
			return &tls.Certificate{}, nil
		}})
	}
	if _, err = conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("health")).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)); err == nil {
		_, err = io.ReadAtLeast(conn, make([]byte, 4096), 8)
	}
	if wantsCertificate { // that request was a response
		return nil
	}
	return err
}
