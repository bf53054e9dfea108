//go:build bench

package bench

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// lineClient is a program of testdata that responds to each line with a line. It exits on any failure.
type lineClient struct {
	t         testing.TB
	name      string
	orders    io.Writer
	output    *os.File
	responses *bufio.Reader // of output
}

func startLineClient(t testing.TB, name string, cmd *exec.Cmd) *lineClient {
	orders, err := cmd.StdinPipe()
	fixture.Check(t, err)
	output, stdout, err := os.Pipe()
	fixture.Check(t, err)
	defer stdout.Close()
	t.Cleanup(func() { output.Close() })

	cmd.Stdout = stdout
	real.Start(t, name, cmd)
	return &lineClient{t, name, orders, output, bufio.NewReader(output)}
}

// order sends a line, and returns what follows "done" in the response.
func (c *lineClient) order(words ...any) string {
	_, err := fmt.Fprintln(c.orders, words...)
	fixture.Check(c.t, err)
	fixture.Check(c.t, c.output.SetReadDeadline(time.Now().Add(roundLimit+sliceLength(c.t))))

	response, err := c.responses.ReadString('\n')
	figures, done := strings.CutPrefix(response, "done")
	if !done {
		c.t.Fatalf("response of %s to %v = %q (%v), want done", c.name, words, response, err)
	}
	return figures
}
