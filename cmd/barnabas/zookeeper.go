package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/java/properties"
	"barnabas/internal/launch/zkimport"
	"barnabas/internal/security/zkauth"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"

	"github.com/spf13/cobra"
)

// zookeeperFlags are the flags of "barnabas zookeeper". Those that a zoo.cfg or
// a system property of ZooKeeper has say its name.
type zookeeperFlags struct {
	listen, dir, securityConfig           string
	sslListen, sslKeyStore, sslTrustStore string
	options                               keeper.Options
	ttl                                   bool
	logs                                  logFlags
	ensemble                              ensembleFlags
}

// zookeeperCommand defines "barnabas zookeeper", which runs a ZooKeeper server without a broker. A
// name in parentheses in a flag's help is the equivalent setting of Apache ZooKeeper.
func zookeeperCommand() *cobra.Command {
	var f zookeeperFlags
	cmd := &cobra.Command{
		Use:   "zookeeper",
		Short: "Run a ZooKeeper server, standalone or in an ensemble",
		Long: `Run a ZooKeeper server, for Kafka brokers and their tools. With --id and
--voters it is a member of an ensemble: see docs/operate/scaling/quorum.md. Every
write is fsynced before it is acknowledged. A standalone server's files have Apache
ZooKeeper's format: see "export" and "import". SASL users come from the
section Server of the JAAS file named in KAFKA_OPTS.`,
		Args: atMost(0),
		RunE: func(*cobra.Command, []string) error { return f.run() },

		Example: "  barnabas zookeeper --listen 127.0.0.1:2181 --dir zookeeper-data",
		Annotations: map[string]string{rareFlags: "apache-log-dir container-interval container-never-used containers-per-minute " +
			"enforce-quota max-buffer max-client-connections max-session-timeout min-session-timeout observer peer-listen " +
			"ssl-keystore-location ssl-truststore-location super-digest tick-time ttl-nodes words"},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.listen, "listen", "127.0.0.1:2181", "the address to listen on (clientPort, clientPortAddress); empty for none")
	flags.StringVar(&f.dir, "dir", "barnabas-data/keeper", "data directory (dataDir)")
	flags.IntVar(&f.options.MaxClientConnections, "max-client-connections", 0, "maximum connections per client address; 0 is no limit (maxClientCnxns)")
	flags.DurationVar(&f.options.TickTime, "tick-time", 2*time.Second, "base unit of session timeouts (tickTime)")
	flags.DurationVar(&f.options.MinSessionTimeout, "min-session-timeout", 0, "the shortest session timeout; 0 is 2 ticks (minSessionTimeout)")
	flags.DurationVar(&f.options.MaxSessionTimeout, "max-session-timeout", 0, "the longest session timeout; 0 is 20 ticks (maxSessionTimeout)")
	flags.IntVar(&f.options.MaxBuffer, "max-buffer", 0, "maximum request size in bytes; 0 is -Djute.maxbuffer of KAFKA_OPTS, or 4 MiB")
	flags.StringSliceVar(&f.options.Words, "words", []string{"ruok", "srvr", "mntr", "isro"}, "four-letter words to allow, * for all (4lw.commands.whitelist)")
	flags.StringVar(&f.options.SuperDigest, "super-digest", "", "the superuser (DigestAuthenticationProvider.superDigest)")
	flags.BoolVar(&f.options.EnforceQuota, "enforce-quota", false, "reject writes that exceed a quota's hard limit (enforceQuota)")
	flags.BoolVar(&f.ttl, "ttl-nodes", true, "allow TTL nodes (extendedTypesEnabled)")
	flags.DurationVar(&f.options.ContainerInterval, "container-interval", time.Minute, "interval between checks for empty containers (znode.container.checkIntervalMs)")
	flags.IntVar(&f.options.ContainersPerMinute, "containers-per-minute", 10_000, "maximum container deletions per minute (znode.container.maxPerMinute)")
	flags.DurationVar(&f.options.ContainerNeverUsed, "container-never-used", 0, "delete a container that never had a child after this time; 0 is never (znode.container.maxNeverUsedIntervalMs)")
	flags.StringVar(&f.sslListen, "ssl-listen", "", "the address to listen on for TLS (secureClientPort)")
	flags.StringVar(&f.sslKeyStore, "ssl-keystore-location", "", "key store: JKS, PKCS12 or PEM (ssl.keyStore.location)")
	flags.StringVar(&f.sslTrustStore, "ssl-truststore-location", "", "trust store; if set, clients must present a certificate (ssl.trustStore.location)")
	flags.StringVar(&f.securityConfig, "security-config", "", "a zookeeper.properties file to read store passwords and authentication settings from")
	f.ensemble.add(cmd)
	f.logs.add(cmd)
	cmd.AddCommand(exportCommand(), importCommand())
	return cmd
}

func (f *zookeeperFlags) run() error {
	prepareServer()
	logger, _, err := f.logs.logger()
	if err != nil {
		return err
	}
	slog.SetDefault(logger)

	system := zkauth.ServerProperties{JVM: config.JVMOptionsFromEnv()}
	if f.securityConfig != "" {
		if system.File, err = properties.Load(f.securityConfig); err != nil {
			return fmt.Errorf("--security-config: %w", err)
		}
	}
	if err := zkauth.ConfigureServer(system, &f.options); err != nil {
		return err
	}

	var secure *tls.Config
	if f.sslListen != "" {
		if secure, err = zkauth.ServerTLS(system, f.sslKeyStore, f.sslTrustStore); err != nil {
			return fmt.Errorf("--ssl-listen: %w", err)
		}
	}

	f.options.Dir, f.options.NoTTLNodes, f.options.Logger = f.dir, !f.ttl, logger
	gcPercent := debug.SetGCPercent(-1) // nearly all that is loaded stays live
	if os.Getenv("GOGC") != "" {
		debug.SetGCPercent(gcPercent)
	}
	server, failed, err := f.ensemble.open(f.options, system)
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
	}{{"--listen", f.listen, nil}, {"--ssl-listen", f.sslListen, secure}} {
		if l.addr == "" {
			continue
		}
		socket, err := net.Listen("tcp", l.addr)
		if err != nil {
			return errors.Join(fmt.Errorf("%s: %w", l.flag, err), server.Close())
		}
		fmt.Printf("barnabas: ZooKeeper listens on %s and keeps its data in %s\n", socket.Addr(), f.dir)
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

const consumerProtocolNote = `The consumer group protocol (KIP-848) is on by default only with the embedded
ZooKeeper. To keep it, set group.coordinator.rebalance.protocols=classic,consumer,share,streams
together with zookeeper.connect. Apache Kafka in ZooKeeper mode cannot load such
groups: see docs/operate/migration/back-to-kafka.md to keep offsets.`

func exportCommand() *cobra.Command {
	var dir, to string
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Write the data of the embedded ZooKeeper for Apache ZooKeeper",
		Long: `Write the data of the embedded ZooKeeper, which must be stopped, as a snapshot
for Apache ZooKeeper 3.5 to 3.9: the same tree, Stats, ACLs and zxids. Open
sessions expire there, with their ephemeral nodes. Copy the export to every
server of an ensemble before starting any of them. Of a quorum, stop all voters
and export the one that "metadata-quorum inspect" shows to be the newest.

` + consumerProtocolNote,
		Example: "  barnabas zookeeper export --dir data/barnabas.keeper --to zk-data",
		Args:    atMost(0),
		RunE: func(*cobra.Command, []string) error {
			export := keeper.Export
			if quorum.IsDir(vfs.OS, dir) {
				export = quorum.Export
			}
			m, err := export(dir, to)
			if err == nil {
				fmt.Fprintln(os.Stderr, consumerProtocolNote)
				warnOfOtherVoters(dir)
			}
			return moved(m, err)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "barnabas-data/keeper", "directory of the embedded ZooKeeper's data (keeper.dir)")
	cmd.Flags().StringVar(&to, "to", "", "the dataDir of Apache ZooKeeper; must hold no data")
	requireFlag(cmd, "to")
	return cmd
}

// warnOfOtherVoters follows an export. One voter's directory cannot show whether the others went on without it.
func warnOfOtherVoters(dir string) {
	stored, err := quorum.Inspect(vfs.OS, dir) // fails for a standalone server
	if err != nil || len(stored.Voters) < 2 {
		return
	}
	fmt.Fprintf(os.Stderr, `
Warning: this is the metadata of one of %d voters, up to Term %d and Index %d.
A voter that stopped before the others lacks their later changes, and brokers
can lose records on stale metadata. Run "barnabas metadata-quorum inspect" on
every stopped voter, and use this export only if none has a higher Term, or the
same Term and a higher Index.
`, len(stored.Voters), stored.Term, stored.Index)
}

func importCommand() *cobra.Command {
	var o zkimport.Options
	cmd := &cobra.Command{
		Use:   "import",
		Short: "Import the data of Apache ZooKeeper",
		Long: `Import the data of one server of Apache ZooKeeper 3.4 to 3.9, stopped: its
newest snapshot and its transaction logs. Standard error names each cluster that
was found, its topics and the time of its last change.

With --chroot, one stopped cluster moves to a quorum or to a single node. Its
subtree becomes the root, without sessions and ephemeral znodes. A broker that has
started on the result no longer starts on the former ZooKeeper.

Without --chroot, the whole tree is copied for "barnabas zookeeper". Clients keep
their sessions if they reconnect in time.`,
		Example: `  barnabas zookeeper import --from zk-data --from-logs zk-logs --chroot /kafka --dir data/barnabas.keeper`,
		Args:    atMost(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("chroot") && o.Chroot == "" {
				return errors.New("--chroot is empty: pass / if zookeeper.connect has no chroot")
			}
			o.Notes = cmd.ErrOrStderr()
			return moved(zkimport.Import(o))
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.Source.Dir, "from", "", "ZooKeeper's dataDir")
	flags.StringVar(&o.Source.LogDir, "from-logs", "", "ZooKeeper's dataLogDir, if it is another directory")
	flags.BoolVar(&o.Source.WithoutLogs, "without-logs", false, "accept a snapshot that no transaction log continues; any later change is lost")
	flags.StringVar(&o.Chroot, "chroot", "", "move only the cluster at this path of zookeeper.connect, or at /; its brokers must be stopped")
	flags.StringVar(&o.Dir, "dir", "barnabas-data/keeper", "directory for the embedded ZooKeeper's data (keeper.dir); must hold no data")
	flags.StringVar(&o.LogDir, "log-dir", "", "a log directory of this node, if --dir is not in one; files from before its last move are rejected")
	requireFlag(cmd, "from")
	return cmd
}

func moved(m keeper.Moved, err error) error {
	if err == nil {
		fmt.Printf("barnabas: %d znodes and %d sessions up to zxid 0x%x are in %s\n", m.Nodes, m.Sessions, m.Zxid, m.File)
	}
	return err
}
