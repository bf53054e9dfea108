//go:build interop

package client

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// buildExamples builds programs of the directory examples, and returns the directory of the binaries.
func buildExamples(t *testing.T, names ...string) string {
	dir := t.TempDir()
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", dir)
	for _, name := range names {
		build.Args = append(build.Args, "barnabas/examples/"+name)
	}

	real.Run(t, 10*time.Minute, build)
	return dir
}

//tier:release links each example
func TestTheGoExamples(t *testing.T) {
	t.Parallel()
	dir := buildExamples(t, "sync-producer", "async-producer", "http-producer", "zookeeper-group", "secure-worker")
	program := func(name string) string { return filepath.Join(dir, name) }
	e := startEmbedded(t, 1, barnabastest.WithTopic("orders", 3), barnabastest.WithTopic("clicks", 1))
	user := fixture.UserOf(t, e.Addrs()[0])

	// The subtests that use the topic orders continue where the previous one has ended.
	t.Run("sync-producer", func(t *testing.T) { runSyncProducer(user.In(t), program("sync-producer")) })
	t.Run("zookeeper-group", func(t *testing.T) { runFilteredGroup(user.In(t), e.ZooKeeper(), program("zookeeper-group")) })
	t.Run("signals lose nothing", func(t *testing.T) { runWithSignals(t, e, program("http-producer"), program("zookeeper-group")) })

	t.Run("async-producer", func(t *testing.T) { runAsyncProducer(user.In(t), program("async-producer")) })
	t.Run("secure-worker", func(t *testing.T) { runSecureWorker(t, program("secure-worker")) })
}

func runSyncProducer(user fixture.User, program string) {
	t := user.T()
	printed := real.Run(t, time.Minute, exec.Command(program, "-broker", user.Bootstrap))
	if want := "a cake for bob: partition 0, offset 0\n"; !strings.Contains(printed, want) {
		t.Errorf("output = %q, want the line %q", printed, want)
	}

	express := []string{`0:bob={"customer":"bob","item":"a cake","express":true}`}
	if got := user.Read("orders", 0); !slices.Equal(got, express) {
		t.Errorf("partition 0 = %q, want %q", got, express)
	}

	// The CRC-32 of "ann" is odd.
	ordinary := []string{`0:ann={"customer":"ann","item":"two loaves"}`, `1:ann={"customer":"ann","item":"six rolls"}`}
	if got := user.Read("orders", 2); !slices.Equal(got, ordinary) {
		t.Errorf("partition 2 = %q, want %q", got, ordinary)
	}
}

func runAsyncProducer(user fixture.User, program string) {
	const clicks = 10_000
	t := user.T()

	stored := 0
	for _, drop := range []bool{false, true} {
		printed := real.Run(t, 5*time.Minute, exec.Command(program, "-broker", user.Bootstrap, fmt.Sprint("-drop=", drop)))
		var sent, dropped, waited int
		_, err := fmt.Sscanf(printed, "sent %d, dropped %d, waited %d times", &sent, &dropped, &waited)
		fixture.Check(t, err)

		if sent+dropped != clicks || (dropped > 0) != drop || (waited > 0) == drop {
			t.Errorf("with -drop=%t: output = %q, want %d clicks, with drops only if asked for and waits otherwise", drop, printed, clicks)
		}
		stored += sent
		if got := len(user.Read("clicks", 0)); got != stored {
			t.Errorf("with -drop=%t: stored clicks = %d, want %d", drop, got, stored)
		}
	}
}

func runFilteredGroup(user fixture.User, zookeeper, program string) {
	t := user.T()
	user.Produce("t", "1=not an order")
	member := real.Start(t, "member", exec.Command(program, "-zookeeper", zookeeper))
	await := func(text string) {
		member.UntilRunning(time.Minute, "prints "+text, func() bool { return strings.Contains(member.Output(), text) })
	}
	await("a cake")
	await("six rolls")

	user.CreateTopic("orders-late", 1)
	user.Produce("orders-late", "1=a pie")
	await("orders-late-0 at 0: a pie\n")

	if status := member.Stop(); status != 0 {
		t.Errorf("status after SIGTERM = %d, want 0", status)
	}
	if output := member.Output(); strings.Contains(output, "not an order") {
		t.Errorf("output = %q, want no record of the topic t", output)
	}
}

// runWithSignals sends orders through the HTTP server, and stops and kills the workers that read them.
func runWithSignals(t *testing.T, e *embedded, serverProgram, workerProgram string) {
	listen := fmt.Sprint("127.0.0.1:", real.FreePort(t))
	server := exec.CommandContext(e.ctx, serverProgram, e.Addrs()[0], listen)
	server.Stderr = os.Stderr
	fixture.Check(t, server.Start())
	const orders = 60
	for i := range orders {
		// The orders exceed a pipe's buffer, so a signal meets the worker in the middle of them.
		order := fmt.Sprint(i, strings.Repeat(" ", 20000))
		real.Until(t, time.Minute, "the order is accepted", func() bool {
			resp, err := http.Post("http://"+listen+"/orders", "text/plain", strings.NewReader(order))
			if err != nil {
				return false
			}
			resp.Body.Close()
			return resp.StatusCode == http.StatusOK
		})
	}
	fixture.Check(t, errors.Join(server.Process.Signal(syscall.SIGTERM), server.Wait()))

	handled := map[string]bool{}
	work := func(until int, signal os.Signal) (repeated int, err error) {
		worker := exec.CommandContext(e.ctx, workerProgram, "-zookeeper", e.ZooKeeper())
		worker.Stderr = os.Stderr
		out, err := worker.StdoutPipe()
		fixture.Check(t, errors.Join(err, worker.Start()))
		stop := sync.OnceValue(func() error { return worker.Process.Signal(signal) })
		for lines := bufio.NewScanner(out); lines.Scan(); {
			_, order, _ := strings.Cut(strings.TrimSpace(lines.Text()), ": ")
			if handled[order] {
				repeated++
			}
			handled[order] = true
			if len(handled) >= until {
				fixture.Check(t, stop())
			}
		}
		return repeated, worker.Wait()
	}
	_, err := work(10, syscall.SIGTERM)
	fixture.Check(t, err)
	if repeated, _ := work(30, syscall.SIGKILL); repeated > 0 {
		t.Errorf("%d orders were handled again after SIGTERM", repeated)
	}
	_, err = work(orders, syscall.SIGTERM)
	if err != nil || len(handled) != orders {
		t.Errorf("%d of %d orders were handled: %v", len(handled), orders, err)
	}
}

// runSecureWorker runs the franz-go program on the cluster of barnabas init.
func runSecureWorker(t *testing.T, program string) {
	c := fixture.Init(t, 1, fixture.With("offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"))
	c.CreateTopic("orders", 1)
	c.Produce("orders", "1=bread", "2=cake")

	dir := t.TempDir()
	password := filepath.Join(dir, "password")
	fixture.Check(t, os.WriteFile(password, []byte("a password for this test\n"), 0o600))
	c.Run("users create baker --consume orders --group bakery --password-file " + password + " --out " + dir)

	worker := real.Start(t, "worker", exec.Command(program, c.Bootstrap, filepath.Join(dir, "ca.pem"), password))
	worker.UntilRunning(time.Minute, "prints the orders", func() bool { return strings.Contains(worker.Output(), "bread\ncake\n") })
	if status := worker.Stop(); status != 0 {
		t.Errorf("status after SIGTERM = %d, want 0", status)
	}
	c.AwaitCommitted("bakery", "orders", 2)
}
