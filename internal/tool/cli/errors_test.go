package cli

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestASlowResponseIsNotAFailureToConnect(t *testing.T) {
	for _, c := range []struct {
		op    string
		cause error
		want  string
	}{
		{"read", os.ErrDeadlineExceeded, "Timed out waiting for a response"},
		{"dial", os.ErrDeadlineExceeded, "Cannot connect"},
		{"dial", syscall.ECONNREFUSED, "Cannot connect"},
	} {
		err := fmt.Errorf("request: %w", &net.OpError{Op: c.op, Net: "tcp", Err: c.cause})
		if got := ErrorText(err); !strings.HasPrefix(got, c.want) {
			t.Errorf("text of %v = %q, want %q", err, got, c.want)
		}
	}
}
