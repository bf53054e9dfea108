//go:build interop

package tools

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

// installation is a directory with Kafka's script names in bin/.
type installation struct {
	t   *testing.T
	dir string
}

func install(t *testing.T) installation {
	in := installation{t, t.TempDir()}
	real.Run(t, time.Minute, exec.Command(real.Binary(t), "install-links", "--sh", filepath.Join(in.dir, "bin")))
	t.Cleanup(func() {
		for _, script := range []string{"kafka-server-stop", "zookeeper-server-stop"} {
			real.Until(t, time.Minute, "the daemons to exit", func() bool {
				cmd := in.command(script)
				cmd.Env = append(cmd.Env, "SIGNAL=KILL")
				return cmd.Run() != nil
			})
		}
	})
	return in
}

func (in installation) command(script string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(in.dir, "bin", script+".sh"), args...)
	cmd.Dir, cmd.Env = in.dir, append(os.Environ(), "LOG_DIR="+filepath.Join(in.dir, "text"))
	return cmd
}

func (in installation) write(name string, lines ...string) {
	commands{t: in.t, dir: in.dir}.file(name, strings.Join(lines, "\n"))
}

func (in installation) mustFail(want, script string, args ...string) {
	in.t.Helper()
	cmd := in.command(script, args...)
	if out, said, _ := real.Try(in.t, time.Minute, cmd); cmd.ProcessState.ExitCode() != 1 || !strings.Contains(out+said, want) {
		in.t.Errorf("%s %v ended with %v: %s%s; want exit status 1 and %q", script, args, cmd.ProcessState, out, said, want)
	}
}

func TestStopScriptsSignalOnlyWhatTheirInstallationStarted(t *testing.T) {
	in, other := install(t), install(t)
	zk, addr := real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	in.write("zookeeper.properties", "dataDir=zk", "clientPortAddress=127.0.0.1", "clientPort="+zk, "admin.enableServer=false", "4lw.commands.whitelist=stat, ruok")
	in.write("server.properties", "broker.id=1", "log.dirs=one", "listeners=PLAINTEXT://"+addr, "zookeeper.connect=127.0.0.1:"+zk)
	real.Run(t, time.Minute, in.command("zookeeper-server-start", "-daemon", "zookeeper.properties"))
	real.Until(t, time.Minute, "ZooKeeper", func() bool { return real.FourLetterWord("127.0.0.1:"+zk, "ruok") == "imok" })
	real.Run(t, time.Minute, in.command("kafka-server-start", "-daemon", "server.properties"))
	real.Until(t, time.Minute, "the daemon's output", func() bool {
		out, _ := os.ReadFile(filepath.Join(in.dir, "text", "kafkaServer.out"))
		return strings.Contains(string(out), "is ready")
	})
	second := real.Start(t, "second", in.command("kafka-server-start", "server.properties",
		"--override", "broker.id=2", "--override", "log.dirs=two", "--override", "listeners=PLAINTEXT://127.0.0.1:"+real.FreePort(t)))
	second.UntilRunning(time.Minute, "starts", func() bool { return strings.Contains(second.Output(), "is ready") })

	other.mustFail("No kafka server to stop", "kafka-server-stop")
	real.Run(t, time.Minute, in.command("kafka-server-stop", "--node-id=2"))
	if code := second.Wait(time.Minute); code != 0 {
		t.Errorf("exit status %d: %s", code, second.Output())
	}
	real.Run(t, time.Minute, in.command("kafka-broker-api-versions", "--bootstrap-server", addr))

	files, _ := filepath.Glob(filepath.Join(in.dir, "logs", "kafka-*.pid"))
	if len(files) != 1 {
		t.Fatalf("PID files: %v", files)
	}
	real.Run(t, time.Minute, in.command("kafka-server-stop"))
	real.Until(t, time.Minute, "the PID file to be removed", func() bool { _, err := os.Stat(files[0]); return err != nil })

	// A stale file whose process id now belongs to another process.
	in.write(filepath.Join("logs", filepath.Base(files[0])), fmt.Sprint(real.StartKeeper(t).PID()), "{}")
	in.mustFail("No kafka server to stop", "kafka-server-stop")
	real.Run(t, time.Minute, in.command("zookeeper-server-stop"))
	real.Until(t, time.Minute, "ZooKeeper to exit", func() bool { return real.FourLetterWord("127.0.0.1:"+zk, "ruok") == "" })
}

func TestStartScriptsRejectWhatTheyCannotRun(t *testing.T) {
	in := install(t)
	in.mustFail("[-daemon] server.properties", "kafka-server-start")
	in.mustFail("missing.properties", "kafka-server-start", "-daemon", "missing.properties")
	if err := os.MkdirAll(filepath.Join(in.dir, "txn", "version-2"), 0o755); err != nil {
		t.Fatal(err)
	}
	in.write("txn/version-2/log.1")
	for line, want := range map[string]string{
		"server.1=127.0.0.1:1:2\nserver.2=127.0.0.1:3:4": "myid", "dataLogDir=txn": "zookeeper import",
		"ssl.crl=true": "restricts access", "tickTime=2s": "tickTime=2s", "dataDir=": "dataDir is not set",
	} {
		in.write("zookeeper.properties", "dataDir=zk", "clientPortAddress=127.0.0.1", "clientPort="+real.FreePort(t), line)
		in.mustFail(want, "zookeeper-server-start", "-daemon", "zookeeper.properties")
	}
}
