//go:build interop

package tools

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"barnabas/test/support/real"
)

// tourProperties shorten the page's waits, and keep leaders where its commands have put them.
var tourProperties = []string{
	"log.initial.task.delay.ms=0", "log.retention.check.interval.ms=500", "log.flush.offset.checkpoint.interval.ms=500",
	"offsets.topic.num.partitions=1", "auto.leader.rebalance.enable=false", real.PatientPeers,
}

//tier:release runs a page whose commands have tests of their own
func TestHowItWorks(t *testing.T) {
	g := newGuide(t, "docs/zookeeper/README.md")
	overrides := " --override " + strings.Join(tourProperties, " --override ")

	// The tutorial's test runs the real make. This one only turns its variables into the script's, and builds nothing.
	bin := t.TempDir()
	real.WriteScript(t, filepath.Join(bin, "make"), fmt.Sprintf("#!/bin/sh\nshift\nexec env \"$@\" packaging/run-cluster %s%s\n", real.Binary(t), overrides))
	real.WriteScript(t, filepath.Join(bin, "barnabas"), fmt.Sprintf("#!/bin/sh\nif [ \"$1\" = start ]; then set -- \"$@\"%s; fi\nexec %s \"$@\"\n", overrides, real.Binary(t)))
	g.env = append(g.env, "PATH="+bin+":"+os.Getenv("PATH"))

	// Any node can win the election, so the reader puts the controller's id in place of N.
	before, after, found := strings.Cut(g.read(), "Kill the controller")
	if !found {
		t.Fatalf("%s does not kill the controller", g.page)
	}
	g.followText(before)
	znode := g.run("", "zk get /controller")
	id := regexp.MustCompile(`"brokerid":(\d)`).FindStringSubmatch(znode)
	if id == nil {
		t.Fatalf("/controller = %s, want a broker's id in it", znode)
	}
	g.followText(strings.ReplaceAll(after, "node-N", "node-"+id[1]))
}
