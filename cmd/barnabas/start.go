package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"barnabas/internal/broker"
	"barnabas/internal/config"
	"barnabas/internal/launch/preflight"
	"barnabas/internal/tool"
	"barnabas/internal/tool/cli"
)

// startCommand defines "barnabas start", which runs a broker in the foreground until a signal stops
// it. If the broker fails, the cause is also reported to systemd.
func startCommand() *cli.Command {
	return localCommand("start", "Start a broker", cli.Action{
		Operands: "[server.properties]",
		Details: "It takes Kafka's server.properties, or none. If zookeeper.connect is unset, the broker runs an embedded ZooKeeper at " +
			"keeper.listen (127.0.0.1:2181) and stores its data under ./barnabas-data. A KRaft configuration also runs on the " +
			"embedded ZooKeeper, which the nodes with the role controller replicate; see docs/start/cluster.md.\n\n" +
			"SIGTERM, SIGINT or SIGHUP starts a controlled shutdown; a second SIGTERM or SIGINT exits at once.",
		Examples: []string{
			"barnabas start",
			"barnabas start --from-env",
			"barnabas start server.properties --override listeners=PLAINTEXT://0.0.0.0:9092 --override advertised.listeners=PLAINTEXT://kafka.example.org:9092",
		},
	}, []cli.Option{overrideOption, fromEnvOption, applyOption, logFormatOption, logLevelOption}, runStart)
}

func runStart(c *cli.Call) error {
	in, err := readInput(c)
	if err != nil {
		return err
	}

	prepareServer()
	logger, level, err := newLogger(c.Args)
	if err != nil {
		return err
	}

	err = start(in, logger, level, c.Out, untilSignal)
	if err != nil {
		notifyFailure(logger, err)
	}
	return err
}

// loadConfig logs the findings on a configuration, and returns all its errors.
func loadConfig(in preflight.Input, logger *slog.Logger) (*preflight.Report, error) {
	report := loadReport(in)
	for _, w := range report.Warnings {
		logger.Warn("configuration warning", "detail", w.String())
	}
	if len(report.Errors) > 0 {
		report.CheckResources()
		return nil, report.Err()
	}
	if len(report.NoEffect) > 0 {
		var keys []string
		for _, f := range report.NoEffect {
			keys = append(keys, f.Key)
		}
		logger.Warn("some properties have no effect; check-config gives the reasons", "properties", strings.Join(keys, ","))
	}
	switch c := report.Config; {
	case c.KRaft() && c.OwnsKeeper():
		logger.Info("single-node KRaft configuration: the embedded ZooKeeper replaces the controller", "keeper_dir", c.String("keeper.dir"))
	case c.KRaft():
		logger.Info("KRaft configuration: the embedded ZooKeeper replaces the controllers", "roles", strings.Join(c.List("process.roles"), ","), "voters", c.Quorum().String())
	}
	return report, nil
}

// start runs a broker until the context of lifetime ends.
func start(in preflight.Input, logger *slog.Logger, level *slog.LevelVar, out io.Writer, lifetime func() (context.Context, context.CancelFunc)) error {
	report, err := loadConfig(in, logger)
	if err != nil {
		return err
	}
	if err := probeClientPorts(report.Config); err != nil {
		return err
	}

	ctx, cancel := lifetime()
	defer cancel()
	status := startupStatus{logger.Handler(), new(atomic.Bool)}
	logger.Info("starting Barnabas", "version", version, "commit", revision())
	b, err := broker.Start(ctx, broker.Options{
		Config: report.Config, Bootstrap: report.Bootstrap, Logger: slog.New(status), Level: level, Release: version,
		RecentLog: &recentLog,
	})
	status.started.Store(true)
	if err == broker.ErrStopped { // and all that was begun is undone: nothing failed
		logger.Info("stopped while starting")
		return nil
	}
	if err != nil {
		return err
	}

	uiURL, stopUI, err := startUI(report.Config, b, logger)
	if err != nil {
		return errors.Join(err, b.Stop())
	}
	restURL, stopREST, err := startRESTProxy(report.Config, b, logger)
	if err != nil {
		stopUI()
		return errors.Join(err, b.Stop())
	}

	info := b.Info()
	if in.FromEnv {
		info.Advertised = insideContainer(info.Advertised, report.Config.InterBrokerListener())
	}
	greet(out, info, uiURL, restURL)
	suggestFirstSteps(out, info.Advertised, report.Config.Bool("auto.create.topics.enable"))
	notifySystemd(logger, "STATUS=serving")
	notifySystemd(logger, "READY=1")

	var failure error
	select {
	case <-ctx.Done():
		logger.Info("shutting down")
		failure = b.AwaitSafeStop()
	case failure = <-b.Failed():
		logger.Error("shutting down after a fatal error", "err", failure)
	}

	notifySystemd(logger, "STOPPING=1")
	if failure == nil {
		stopREST(restDrain)
	} else {
		stopREST(0) // a broker that has failed must stop leading at once
	}
	stopUI()
	if err := b.Stop(); err != nil && failure == nil {
		failure = err
	}
	return failure
}

// greet says where the broker listens, and what it tells clients.
func greet(out io.Writer, info broker.Info, uiURL, restURL string) {
	if len(info.Listeners) == 0 {
		fmt.Fprintf(out, "barnabas: controller %d is ready\n", info.ID)
	} else {
		fmt.Fprintf(out, "barnabas: broker %d of cluster %s is ready\n", info.ID, info.ClusterID)
	}

	for _, l := range info.Listeners {
		fmt.Fprintf(out, "  listens on        %s\n", l)
		for _, advertised := range info.Advertised {
			if advertised.Name == l.Name {
				fmt.Fprintf(out, "  tells clients     %s\n", advertised)
			}
		}
	}
	for _, l := range info.Controllers {
		fmt.Fprintf(out, "  other nodes use   %s\n", l)
	}

	if info.Keeper != "" {
		fmt.Fprintf(out, "  ZooKeeper inside  %s\n", info.Keeper)
	}
	if info.Registry != "" {
		fmt.Fprintf(out, "  schema registry   %s\n", reachableURL(info.Registry, info.Advertised))
	}
	if uiURL != "" {
		fmt.Fprintf(out, "  web UI            %s\n", uiURL)
	}
	if restURL != "" {
		fmt.Fprintf(out, "  REST proxy        %s\n", restURL)
	}
	for _, dir := range info.LogDirs {
		fmt.Fprintf(out, "  keeps its data in %s\n", dir)
	}
}

// suggestFirstSteps prints the commands that send and read a record.
func suggestFirstSteps(out io.Writer, advertised []config.Listener, createsTopics bool) {
	if len(advertised) == 0 {
		return
	}
	address, login := whereToTry(advertised)
	program := programName(os.Args[0])

	fmt.Fprintln(out, "try:")
	if !createsTopics {
		fmt.Fprintf(out, "  %s topics create greetings --bootstrap-server %s%s\n", program, address, login)
	}
	fmt.Fprintf(out, "  echo hello | %[1]s produce greetings --bootstrap-server %[2]s%[3]s\n"+
		"  %[1]s consume greetings --bootstrap-server %[2]s%[3]s\n", program, address, login)
	if login != "" {
		fmt.Fprintln(out, "  FILE has a client's security settings, such as the admin.properties that barnabas init wrote.")
	}
}

// reachableURL replaces the address of every interface with the host that clients are told.
func reachableURL(bound string, advertised []config.Listener) string {
	u, err := url.Parse(bound)
	if err != nil || len(advertised) == 0 || !net.ParseIP(u.Hostname()).IsUnspecified() {
		return bound
	}
	u.Host = net.JoinHostPort(advertised[0].Host, u.Port())
	return u.String()
}

// programName returns a name for this program that takes subcommands, which the
// name of a script such as kafka-server-start does not.
func programName(called string) string {
	if name := filepath.Base(called); name == "barnabas" || tool.Find(name) == nil { // Find builds every command
		return called
	}
	if self, err := os.Executable(); err == nil && tool.Find(filepath.Base(self)) == nil {
		return self
	}
	return "barnabas"
}

// insideContainer puts the inter-broker listener first. Its addresses work inside
// every broker's container; those of a listener for published ports may not.
func insideContainer(listeners []config.Listener, interBroker string) []config.Listener {
	i := max(0, slices.IndexFunc(listeners, func(l config.Listener) bool { return l.Name == interBroker }))
	if i == 0 || listeners[i].Protocol != config.Plaintext {
		return listeners
	}
	return slices.Concat(listeners[i:i+1], listeners[:i], listeners[i+1:])
}

// whereToTry is a listener without SASL, if there is one; for another the
// commands need a file with security.protocol and sasl.*.
func whereToTry(listeners []config.Listener) (address, login string) {
	for _, l := range listeners {
		if l.Protocol == config.Plaintext {
			return l.Address(), ""
		}
	}
	return listeners[0].Address(), " --command-config FILE"
}
