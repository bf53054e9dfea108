//go:build interop

package install

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	return real.Run(t, 30*time.Minute, exec.Command(program, args...))
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// serve starts a broker from a directory of Kafka's script names, waits for its
// notification as systemd does, and produces and consumes a record.
func serve(t *testing.T, scripts, config string) {
	port := real.FreePort(t)
	addr, socket := "127.0.0.1:"+port, "@barnabas-test-"+port
	systemd := must(net.ListenPacket("unixgram", socket))(t)
	defer systemd.Close()
	expect := func(want string) {
		t.Helper()
		_ = systemd.SetDeadline(time.Now().Add(2 * time.Minute))
		for message := make([]byte, 1000); ; {
			n, _, err := systemd.ReadFrom(message)
			if string(message[:n]) == want {
				return
			}
			if !strings.HasPrefix(string(message[:n]), "STATUS=") {
				t.Fatalf("notification %q, %v; want %s", message[:n], err, want)
			}
		}
	}
	start := exec.Command(filepath.Join(scripts, "kafka-server-start.sh"), config, "--override", "listeners=PLAINTEXT://"+addr, "--override", "keeper.listen=")
	start.Dir, start.Env = t.TempDir(), append(os.Environ(), "NOTIFY_SOCKET="+socket)
	broker := real.Start(t, "broker", start)
	expect("READY=1")
	produce := exec.Command(filepath.Join(scripts, "kafka-console-producer.sh"), "--bootstrap-server", addr, "--topic", "t")
	produce.Stdin = strings.NewReader("hello\n")
	real.Run(t, time.Minute, produce)
	if got := run(t, filepath.Join(scripts, "kafka-console-consumer"), "--bootstrap-server", addr, "--topic", "t", "--from-beginning", "--max-messages", "1", "--timeout-ms", "60000"); got != "hello\n" {
		t.Errorf(`consumed records = %q, want "hello"`, got)
	}
	run(t, filepath.Join(scripts, "kafka-server-stop.sh"))
	expect("STOPPING=1")
	if code := broker.Wait(time.Minute); code != 0 {
		t.Errorf("exit status %d", code)
	}
}

//tier:release builds and installs the product
func TestInstallFromAClone(t *testing.T) {
	clone, prefix := t.TempDir(), t.TempDir()
	run(t, "git", "clone", "--depth=1", "file://"+must(filepath.Abs("../../.."))(t), clone)
	commit := run(t, "git", "-C", clone, "rev-parse", "HEAD")[:7]
	run(t, "sh", "-c", `umask 077 && make -C "$0" install PREFIX="$1"`, clone, prefix)
	if private := run(t, "find", prefix, "-mindepth", "1", "!", "-perm", "-004"); private != "" {
		t.Errorf("other users cannot read:\n%s", private)
	}
	if err := os.RemoveAll(clone); err != nil {
		t.Fatal(err)
	}
	if version := run(t, filepath.Join(prefix, "bin/barnabas"), "--version"); !strings.Contains(version, commit) {
		t.Errorf("%s does not name commit %s", version, commit)
	}
	serve(t, filepath.Join(prefix, "lib/barnabas/bin"), os.DevNull)
	run(t, "make", "-C", "../../..", "uninstall", "DESTDIR="+filepath.Dir(prefix), "PREFIX=/"+filepath.Base(prefix))
	if left := run(t, "find", prefix, "!", "-type", "d"); left != "" {
		t.Errorf("make uninstall left:\n%s", left)
	}
}

func needRoot(t *testing.T, programs ...string) {
	if os.Geteuid() != 0 {
		t.Skip("namespaces need root")
	}
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
}

//tier:release builds and installs every package and image
func TestDist(t *testing.T) {
	build := func(t *testing.T) (dir, sums string) {
		dir = t.TempDir()
		run(t, "make", "-C", "../../..", "dist", "VERSION=1.2.3", "COMMIT=test", "SOURCE_DATE_EPOCH=1700000000", "PLATFORMS=linux/"+runtime.GOARCH, "DIST="+dir)
		return dir, string(must(os.ReadFile(filepath.Join(dir, "SHA256SUMS")))(t))
	}
	dist, sums := build(t)
	run(t, "env", "-C", dist, "sha256sum", "--check", "SHA256SUMS")
	artifact := filepath.Join(dist, "barnabas-1.2.3-linux-"+runtime.GOARCH)
	t.Run("reproducible", func(t *testing.T) {
		if _, again := build(t); again != sums {
			t.Errorf("first:\n%ssecond:\n%s", sums, again)
		}
	})
	t.Run("tarball", func(t *testing.T) {
		dir := t.TempDir()
		run(t, "tar", "-xzf", artifact+".tar.gz", "--strip-components=1", "-C", dir)
		run(t, "grep", "-q", "twmb/franz-go", filepath.Join(dir, "THIRD_PARTY_LICENSES"))
		must(os.Stat(filepath.Join(dir, "internal/metrics/jmx/default.yml")))(t)
		serve(t, filepath.Join(dir, "bin"), filepath.Join(dir, "config/server.properties"))
	})
	t.Run("deb", func(t *testing.T) {
		needRoot(t, "dpkg", "systemd-analyze")
		run(t, "unshare", "--mount-proc", "--net", "--pid", "--kill-child", "bash", "testdata/deb.sh", artifact+".deb", t.TempDir())
	})
	t.Run("image", func(t *testing.T) {
		needRoot(t, "umoci", "runc")
		testImage(t, artifact+".image.tar")
	})
}
