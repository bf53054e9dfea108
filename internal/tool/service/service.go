// Package service implements the scripts that systemd units and runbooks call:
// kafka-server-start, zookeeper-server-start and their -stop counterparts.
//
// A start script becomes the server: it records its process id and then runs
// "barnabas start" or "barnabas zookeeper" in the same process.
//
// Invariants:
//  1. A stop script signals only a process that holds the lock on a PID file of
//     this installation. A stale file or a reused process id signals nobody.
//  2. A setting of zookeeper.properties that restricts access is applied or rejected.
package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/java/properties"
	"barnabas/internal/sys/journal"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"

	"golang.org/x/sys/unix"
)

// server is one of the two kinds of process.
type server struct {
	name   string // in script names, PID files and messages
	output string // file in LOG_DIR of a daemon's output
}

var (
	kafkaServer     = server{"kafka", "kafkaServer.out"}
	zookeeperServer = server{"zookeeper", "zookeeper.out"}
)

func (s server) daemonHelp() string {
	return "With -daemon as the first argument it returns at once and the server appends its output to $LOG_DIR/" + s.output +
		". LOG_DIR defaults to logs/ beside the directory of the script."
}

const (
	stopHelp = "It sends SIGTERM, or the signal named in $SIGNAL, to the processes that this installation's start script recorded, " +
		"and does not wait. The exit status is 1 if there is none."
	pidFilesHelp = "PID files are in logs/ beside the directory of the script; if that is not writable, or the installation is " +
		"/usr or /usr/local, in $LOG_DIR, the user's cache directory or the temporary directory."
)

// Commands returns the four scripts.
func Commands() []*cli.Command {
	return []*cli.Command{{
		Name: "server-start", Script: "kafka-server-start", Short: "Start a broker as kafka-server-start.sh does",
		Actions: []cli.Action{{
			Operands: "[-daemon] FILE [--override NAME=VALUE]...",
			Details:  kafkaServer.daemonHelp() + " The other arguments are those of \"barnabas start\".",
			Examples: []string{"barnabas server-start -daemon server.properties"},
		}},
		OwnArgs: true, Server: true, Run: startBroker,
	}, {
		Name: "server-stop", Script: "kafka-server-stop", Short: "Stop the brokers that server-start started",
		Long:    pidFilesHelp,
		Actions: []cli.Action{{Details: stopHelp, Options: []string{"node-id", "process-role"}, Examples: []string{"barnabas server-stop"}}},
		Options: []cli.Option{
			{Name: "node-id", Arg: "id", Text: "Stop only the broker with this node.id or broker.id."},
			{Name: "process-role", Arg: "roles", Text: "Stop only brokers with this value of process.roles."},
		},
		IgnoresArguments: true, Run: kafkaServer.stop,
	}, {
		Name: "zookeeper-server-start", Script: "zookeeper-server-start", Short: "Start a ZooKeeper server from zookeeper.properties",
		Actions: []cli.Action{{
			Operands: "[-daemon] FILE",
			Details: zookeeperServer.daemonHelp() + " With server.N lines and a myid file it is a member of an ensemble of Barnabas servers " +
				"(see docs/operate/scaling/quorum.md). Settings without effect are named at startup.",
			Examples: []string{"barnabas zookeeper-server-start -daemon zookeeper.properties"},
		}},
		OwnArgs: true, Server: true, Run: startZooKeeper,
	}, {
		Name: "zookeeper-server-stop", Script: "zookeeper-server-stop", Short: "Stop the servers that zookeeper-server-start started",
		Long:             pidFilesHelp,
		Actions:          []cli.Action{{Details: stopHelp, Examples: []string{"barnabas zookeeper-server-stop"}}},
		IgnoresArguments: true, Run: zookeeperServer.stop,
	}}
}

// arguments splits off -daemon and requires a configuration file.
func arguments(c *cli.Call, usage string) (args []string, daemon bool, err error) {
	args = c.RawArgs
	if daemon = len(args) > 0 && args[0] == "-daemon"; daemon {
		args = args[1:]
	}
	if len(args) == 0 || strings.HasPrefix(args[0], "-") || slices.Contains(args, "-daemon") {
		fmt.Fprintf(c.Out, "USAGE: %s [-daemon] %s\n", strings.Join(invocation(c), " "), usage)
		return nil, false, cli.ErrReported
	}
	return args, daemon, nil
}

// invocation returns the start of the process's command line: the script, or the
// program and its subcommand.
func invocation(c *cli.Call) []string { return slices.Clone(os.Args[:len(os.Args)-len(c.RawArgs)]) }

func startBroker(c *cli.Call) error {
	args, daemon, err := arguments(c, "server.properties [--override property=value]*")
	if err != nil {
		return err
	}
	props := map[string]string{}
	if info, err := os.Stat(args[0]); err != nil || info.Mode().IsRegular() { // a pipe can be read only once
		if props, err = properties.ReadFile(args[0]); err != nil {
			return err
		}
	}
	if daemon {
		return kafkaServer.detach(c, args)
	}
	for _, arg := range args[1:] {
		cli.ApplyPairs(props, []string{strings.TrimPrefix(arg, "--override=")})
	}
	id := identity{strings.TrimSpace(cmp.Or(props["node.id"], props["broker.id"])), strings.TrimSpace(props["process.roles"])}
	return kafkaServer.serve(c, id, append([]string{"start"}, args...))
}

func startZooKeeper(c *cli.Call) error {
	args, daemon, err := arguments(c, "zookeeper.properties")
	if err != nil {
		return err
	}
	props, err := loadZooKeeperFile(args[0])
	if err != nil {
		return err
	}
	flags, ignored, err := zookeeperFlags(props, config.JVMOptionsFromEnv())
	if err != nil {
		return fmt.Errorf("%s: %w", args[0], err)
	}
	if daemon {
		return zookeeperServer.detach(c, args)
	}
	if len(ignored) > 0 {
		fmt.Fprintln(c.Err, "These settings have no effect:", strings.Join(ignored, ", "))
	}
	return zookeeperServer.serve(c, identity{}, slices.Concat([]string{"zookeeper", "--security-config", args[0]}, flags, args[1:]))
}

func (s server) serve(c *cli.Call, id identity, args []string) error {
	if remove, err := findInstallation().record(s, id); err != nil {
		fmt.Fprintf(c.Err, "Warning: cannot write a PID file, so %s-server-stop will not find this process: %v\n", s.name, err)
	} else {
		defer remove()
	}
	if err := c.Main(args); err != nil {
		journal.PrintError(c.Err, "barnabas: "+err.Error())
		return cli.ErrReported
	}
	return nil
}

// detach runs the same script without -daemon in a session of its own. It returns
// once a stop script would find the process.
func (s server) detach(c *cli.Call, args []string) error {
	home := findInstallation()
	dir := cmp.Or(os.Getenv("LOG_DIR"), home.pidDirs()[0])
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("%w; set LOG_DIR to a writable directory", err)
	}
	out, err := os.OpenFile(filepath.Join(dir, s.output), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("%w; set LOG_DIR to a writable directory", err)
	}
	defer out.Close()

	program, err := os.Executable()
	if err != nil {
		return err
	}
	child := &exec.Cmd{Path: program, Args: append(invocation(c), args...), Stdout: out, Stderr: out, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	if err := child.Start(); err != nil {
		return err
	}

	// The child's exit cancels the sleep below, so a failed start is reported at once and not after the deadline.
	running, exited := context.WithCancel(c.Context)
	go func() { // ends with the child or with this process
		_ = child.Wait()
		exited()
	}()
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); {
		if _, ok := home.running(s)[child.Process.Pid]; ok {
			break
		}
		if !pacing.Sleep(running, 5*time.Millisecond) {
			return fmt.Errorf("the server exited at startup; see %s", out.Name())
		}
	}
	return nil
}

func (s server) stop(c *cli.Call) error {
	name := cmp.Or(os.Getenv("SIGNAL"), "TERM")
	sig := unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(name), "SIG"))
	if n, err := strconv.Atoi(name); err == nil {
		sig = syscall.Signal(n)
	} else if sig == 0 {
		return fmt.Errorf("SIGNAL=%s: unknown signal", name)
	}

	a := c.Args
	var signaled []int
	for pid, id := range findInstallation().running(s) {
		if a.Has("node-id") && a.Text("node-id") != id.NodeID || !a.Has("node-id") && a.Has("process-role") && a.Text("process-role") != id.Roles {
			continue
		}
		if err := unix.Kill(pid, sig); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("cannot signal process %d: %w", pid, err)
		}
		signaled = append(signaled, pid)
	}

	if c.JSON {
		if err := c.PrintJSON(map[string]any{"signaled": append([]int{}, signaled...)}); err != nil {
			return err
		}
	}
	if signaled == nil {
		c.Printf("No %s server to stop\n", s.name)
		return cli.ErrReported
	}
	return nil
}
