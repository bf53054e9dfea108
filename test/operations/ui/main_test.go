//go:build interop

package ui

import (
	"log"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

func TestMain(m *testing.M) {
	// Only in CI is everything that these tests need certain to be downloaded already.
	if os.Getenv("CI") != "" && !load.EveryVariant() {
		leaveHostNetwork()
	}
	real.Main(m)
}

// leaveHostNetwork starts the tests again in a network namespace. Chromium aborts the requests of a page whenever an
// interface comes or goes, and other packages make bridges. A user who may not make a namespace cannot make those either.
func leaveHostNetwork() {
	const marker = "BARNABAS_OWN_NETWORK"
	if os.Getenv(marker) != "" {
		return
	}
	probe := exec.Command("unshare", "--net", "ip", "link", "set", "lo", "up")
	if probe.Run() != nil {
		return
	}

	args := slices.Concat([]string{"unshare", "--net", "sh", "-c", `ip link set lo up && exec "$@"`, "sh"}, os.Args)
	log.Fatal(syscall.Exec(probe.Path, args, append(os.Environ(), marker+"=1")))
}
