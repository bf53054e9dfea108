package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/java/properties"
	"barnabas/internal/security/zkauth"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/keeper"
)

func zookeeperCommand() *cli.Command {
	return &cli.Command{
		Name: "zookeeper", Short: "Run a ZooKeeper server, standalone or in an ensemble", Local: true,
		Actions: []cli.Action{serveAction, exportAction, importAction},
		Options: slices.Concat(serverOptions, copyOptions),
		Run:     runZooKeeper,
	}
}

func runZooKeeper(c *cli.Call) error {
	action, words := &serveAction, 0
	if rest := c.Args.Rest; len(rest) > 0 && rest[0] != "" && c.Command.Action(rest[0]) != nil {
		action, words = c.Command.Action(rest[0]), 1
	}
	if err := atMost(c, words); err != nil {
		return err
	}
	for _, o := range c.Command.Options {
		if c.Args.Has(o.Name) && !action.Takes(o.Name) {
			return cli.Usage("--%s does not apply to %s.", o.Name, cmp.Or(action.Word, "a server"))
		}
	}

	switch action.Word {
	case "":
		return serveZooKeeper(c.Args)
	case "export":
		return exportZooKeeper(c)
	case "import":
		return importZooKeeper(c)
	}
	return cli.ErrUnhandledAction
}

var serveAction = cli.Action{
	Details: "It serves Kafka brokers and their tools. With --id and --voters it is a member of an ensemble: see " +
		"docs/operate/scaling/quorum.md. Every write is fsynced before it is acknowledged. A standalone server's files have " +
		"Apache ZooKeeper's format. SASL users come from the section Server of the JAAS file named in KAFKA_OPTS.",
	Options: []string{"listen", "dir", "id", "voters", "ssl-listen", "security-config", "log-format", "log-level"},
	Rare: []string{
		"apache-log-dir", "container-interval", "container-never-used", "containers-per-minute", "enforce-quota", "max-buffer",
		"max-client-connections", "max-session-timeout", "min-session-timeout", "observer", "peer-listen", "ssl-keystore-location",
		"ssl-truststore-location", "super-digest", "tick-time", "ttl-nodes", "words",
	},
	Examples: []string{"barnabas zookeeper --listen 127.0.0.1:2181 --dir zookeeper-data"},
}

// serverOptions name the equivalent settings of Apache ZooKeeper in parentheses.
var serverOptions = []cli.Option{
	{Name: "listen", Arg: "host:port", Default: "127.0.0.1:2181", Text: "The address to listen on (clientPort, clientPortAddress); empty for none."},
	{Name: "dir", Arg: "directory", Default: "barnabas-data/keeper", Text: "The data directory (dataDir)."},
	{Name: "max-client-connections", Arg: "number", Default: "0", Text: "Maximum connections per client address; 0 is no limit (maxClientCnxns)."},
	{Name: "tick-time", Arg: "duration", Default: "2s", Text: "The base unit of session timeouts (tickTime)."},
	{Name: "min-session-timeout", Arg: "duration", Default: "0", Text: "The shortest session timeout; 0 is 2 ticks (minSessionTimeout)."},
	{Name: "max-session-timeout", Arg: "duration", Default: "0", Text: "The longest session timeout; 0 is 20 ticks (maxSessionTimeout)."},
	{Name: "max-buffer", Arg: "number", Default: "0", Text: "Maximum request size in bytes; 0 is -Djute.maxbuffer of KAFKA_OPTS, or 4 MiB."},
	{Name: "words", Arg: "list", Default: "ruok,srvr,mntr,isro", Text: "Four-letter words to allow, * for all (4lw.commands.whitelist)."},
	{Name: "super-digest", Arg: "user:hash", Text: "The superuser (DigestAuthenticationProvider.superDigest)."},
	{Name: "enforce-quota", Arg: "bool", Optional: true, Default: "false", Text: "Reject writes that exceed a quota's hard limit (enforceQuota)."},
	{Name: "ttl-nodes", Arg: "bool", Optional: true, Default: "true", Text: "Allow TTL nodes (extendedTypesEnabled)."},
	{Name: "container-interval", Arg: "duration", Default: "1m", Text: "The interval between checks for empty containers (znode.container.checkIntervalMs)."},
	{Name: "containers-per-minute", Arg: "number", Default: "10000", Text: "Maximum container deletions per minute (znode.container.maxPerMinute)."},
	{Name: "container-never-used", Arg: "duration", Default: "0",
		Text: "Delete a container that never had a child after this time; 0 is never (znode.container.maxNeverUsedIntervalMs)."},

	{Name: "ssl-listen", Arg: "host:port", Text: "The address to listen on for TLS (secureClientPort)."},
	{Name: "ssl-keystore-location", Arg: "file", Text: "The key store: JKS, PKCS12 or PEM (ssl.keyStore.location)."},
	{Name: "ssl-truststore-location", Arg: "file", Text: "The trust store; if set, clients must present a certificate (ssl.trustStore.location)."},
	{Name: "security-config", Arg: "file", Text: "A zookeeper.properties file to read store passwords and authentication settings from."},

	{Name: "id", Arg: "id", Text: "This server's id in an ensemble (myid)."},
	{Name: "voters", Arg: "list", Text: "Every voter of an ensemble, as id@host:port with commas (server.N, with its first port)."},
	{Name: "peer-listen", Arg: "host:port", Text: "The address to listen on for the other servers; the default is this server's address."},
	{Name: "observer", Arg: "host:port", Text: "The address of this server, if it replicates without voting and so is not in --voters."},
	{Name: "apache-log-dir", Arg: "directory", Text: "The dataLogDir of the Apache ZooKeeper server whose --dir is imported; it is only read."},

	logFormatOption, logLevelOption,
}

// readKeeperOptions returns the first mistake among the options as its error.
func readKeeperOptions(a *cli.Args) (o keeper.Options, err error) {
	check := func(parseErr error, name, expected string) {
		if parseErr != nil && err == nil {
			err = cli.Terse("--%s takes %s, not %q.", name, expected, a.Text(name))
		}
	}
	number := func(name string) int {
		n, parseErr := strconv.ParseInt(a.Text(name), 0, 0) // jute.maxbuffer is often hexadecimal
		check(parseErr, name, "a whole number")
		return int(n)
	}
	duration := func(name string) time.Duration {
		d, parseErr := time.ParseDuration(a.Text(name))
		check(parseErr, name, "a duration such as 2s")
		return d
	}
	isOn := func(name string) bool {
		on, parseErr := strconv.ParseBool(a.Text(name))
		check(parseErr, name, "true or false")
		return on || a.Has(name) && len(a.All(name)) == 0
	}

	o = keeper.Options{
		Dir:                  a.Text("dir"),
		MaxClientConnections: number("max-client-connections"),
		TickTime:             duration("tick-time"),
		MinSessionTimeout:    duration("min-session-timeout"),
		MaxSessionTimeout:    duration("max-session-timeout"),
		MaxBuffer:            number("max-buffer"),
		Words:                readList(a, "words"),
		SuperDigest:          a.Text("super-digest"),
		EnforceQuota:         isOn("enforce-quota"),
		NoTTLNodes:           !isOn("ttl-nodes"),
		ContainerInterval:    duration("container-interval"),
		ContainersPerMinute:  number("containers-per-minute"),
		ContainerNeverUsed:   duration("container-never-used"),
	}
	return o, err
}

// serveZooKeeper runs a ZooKeeper server without a broker, until a signal stops it.
func serveZooKeeper(a *cli.Args) error {
	options, err := readKeeperOptions(a)
	if err != nil {
		return err
	}
	ensemble, err := readEnsemble(a)
	if err != nil {
		return err
	}

	prepareServer()
	logger, _, err := newLogger(a)
	if err != nil {
		return err
	}
	slog.SetDefault(logger)

	system := zkauth.ServerProperties{JVM: config.JVMOptionsFromEnv()}
	if file := a.Text("security-config"); file != "" {
		if system.File, err = properties.Load(file); err != nil {
			return fmt.Errorf("--security-config: %w", err)
		}
	}
	if err := zkauth.ConfigureServer(system, &options); err != nil {
		return err
	}

	var secure *tls.Config
	if a.Text("ssl-listen") != "" {
		if secure, err = zkauth.ServerTLS(system, a.Text("ssl-keystore-location"), a.Text("ssl-truststore-location")); err != nil {
			return fmt.Errorf("--ssl-listen: %w", err)
		}
	}

	options.Logger = logger
	gcPercent := debug.SetGCPercent(-1) // nearly all that is loaded stays live
	if os.Getenv("GOGC") != "" {
		debug.SetGCPercent(gcPercent)
	}
	server, failed, err := ensemble.open(options, system)
	debug.SetGCPercent(gcPercent)
	if err != nil {
		return err
	}
	go debug.FreeOSMemory() // replaying a long log leaves garbage; ends by itself

	// Whoever has read that the server listens may stop it, so signals are handled before that is printed.
	ctx, cancel := untilSignal()
	defer cancel()

	var serve []func() error
	for _, l := range []struct {
		flag, addr string
		tls        *tls.Config
	}{{"--listen", a.Text("listen"), nil}, {"--ssl-listen", a.Text("ssl-listen"), secure}} {
		if l.addr == "" {
			continue
		}
		socket, err := net.Listen("tcp", l.addr)
		if err != nil {
			return errors.Join(fmt.Errorf("%s: %w", l.flag, err), server.Close())
		}
		fmt.Printf("barnabas: ZooKeeper listens on %s and keeps its data in %s\n", socket.Addr(), options.Dir)
		if l.tls != nil {
			serve = append(serve, func() error { return server.ServeTLS(socket, l.tls) })
		} else {
			serve = append(serve, func() error { return server.Serve(socket) })
		}
	}
	if len(serve) == 0 {
		return errors.Join(errors.New("--listen and --ssl-listen are both empty"), server.Close())
	}

	return serveUntilStopped(ctx, serve, failed, server.Close)
}

// serveUntilStopped runs each listener's function until ctx ends, the server fails or one of them returns.
// It then closes the server, and waits for their goroutines.
func serveUntilStopped(ctx context.Context, serve []func() error, failed <-chan error, closeServer func() error) (err error) {
	served := make(chan error, len(serve))
	for _, f := range serve {
		go func() { served <- f() }()
	}

	select {
	case <-ctx.Done():
	case err = <-failed:
	case err = <-served:
		serve = serve[1:]
	}

	// Closing the server ends the remaining listeners. The result that the select received is not awaited again.
	err = errors.Join(err, closeServer())
	for range serve {
		// A listener that had not begun to serve finds the server closed, which is no failure.
		if serveErr := <-served; !errors.Is(serveErr, keeper.ErrClosed) {
			err = errors.Join(err, serveErr)
		}
	}
	return err
}
