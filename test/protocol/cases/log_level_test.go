//go:build interop

package cases

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

func TestConfigsShowsAndChangesTheLogLevel(t *testing.T) {
	t.Parallel()
	b := real.Barnabas(t, 1)
	configs := func(args ...string) string {
		args = append([]string{"configs", "--bootstrap-server", b.Addr, "--broker-logger", "1"}, args...)
		return real.Run(t, time.Minute, exec.Command(real.Binary(t), args...))
	}
	for _, level := range []string{"root=DEBUG", "root=WARN"} {
		configs("--alter", "--add-config", level)
		if out := configs("--describe"); !strings.Contains(out, level) {
			t.Errorf("the described loggers lack %s:\n%s", level, out)
		}
	}
}
