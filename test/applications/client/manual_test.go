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
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// buildPrograms builds the Go programs of a page of the manual.
func buildPrograms(t *testing.T, page string) (binaries []string) {
	text, err := os.ReadFile(filepath.Join("../../../docs", page))
	fixture.Check(t, err)
	for _, block := range strings.Split(string(text), "```go\n")[1:] {
		source, _, _ := strings.Cut(block, "```")
		binary := filepath.Join(t.TempDir(), "main")
		fixture.Check(t, os.WriteFile(binary+".go", []byte(source), 0o644))
		out, err := exec.CommandContext(t.Context(), "go", "build", "-o", binary, binary+".go").CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		binaries = append(binaries, binary)
	}
	return binaries
}

func TestTheProgramsOfTheManualLoseNothingToSignals(t *testing.T) {
	t.Parallel()
	programs := buildPrograms(t, "develop/go.md")
	t.Run("franz-go", func(t *testing.T) { runSecureWorker(t, programs[2]) })

	e := startEmbedded(t, 1, barnabastest.WithTopic("orders", 1))
	listen := fmt.Sprint("127.0.0.1:", real.FreePort(t))
	server := exec.CommandContext(e.ctx, programs[0], e.Addrs()[0], listen)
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
		worker := exec.CommandContext(e.ctx, programs[1], e.ZooKeeper())
		worker.Stderr = os.Stderr
		out, err := worker.StdoutPipe()
		fixture.Check(t, errors.Join(err, worker.Start()))
		stop := sync.OnceValue(func() error { return worker.Process.Signal(signal) })
		for lines := bufio.NewScanner(out); lines.Scan(); {
			order := strings.TrimSpace(lines.Text())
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

// runSecureWorker runs the page's franz-go program on the cluster of barnabas init.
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
