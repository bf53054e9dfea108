//go:build interop && release

package history

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/eventreq"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestThePreviousReleaseAndKafkaRunBesideTheHistoryAndOnItsFiles(t *testing.T) {
	_, previous := real.ReleaseAt(t, real.PreviousRelease)
	c := fixture.StartOn(t, fixture.Standalone, 2, fixture.With(
		"history.interval.ms=200", "audit.log.enable=false", "offsets.topic.num.partitions=1"))
	current, other := c.Node(1), c.Node(2)
	c.BootstrapFrom(current)
	c.CreateTopicOn("__consumer_offsets", []int32{1}, "cleanup.policy=compact")
	c.CreateTopicOn("orders", []int32{2})
	c.Produce("orders", "a=1", "b=2")

	awaitHistory := func(what string, has func(eventreq.Response) bool) {
		t.Helper()
		broker := c.Client().Broker(current.ID)
		c.Eventually(func() error {
			var out eventreq.Response
			err := command.Call(c.Context(), broker.Request, eventreq.Command, eventreq.Request{Until: math.MaxInt64, All: true}, &out)
			if err == nil && !has(out) {
				return fmt.Errorf("history = %+v, want %s", out, what)
			}
			return err
		})
	}

	// A request is recorded although the audit log is off.
	_, err := new(kmsg.DeleteGroupsRequest{Groups: []string{"absent"}}).RequestWith(c.Context(), c.Client().Broker(current.ID))
	fixture.Check(t, err)
	awaitHistory("the request", func(out eventreq.Response) bool {
		return slices.ContainsFunc(out.Events, func(e eventreq.Event) bool { return e.Text == "DeleteGroups" })
	})

	other.Stop()
	files, err := filepath.Glob(filepath.Join(other.Dir, ".barnabas_history_*"))
	fixture.Check(t, err)
	if len(files) == 0 {
		t.Fatalf("%s has no journal", other.Dir)
	}
	for _, file := range files {
		if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v; want the mode 0600", file, info, err)
		}
	}

	// The group's coordinator asks the other release for the backlog.
	other.RestartAs(t, previous)
	c.Commit("billing", "orders", 0, 1)
	fixture.Equal(t, c.Read("orders", 0), "0:a=1", "1:b=2")
	awaitHistory("the mixed releases", func(out eventreq.Response) bool {
		return slices.ContainsFunc(out.Events, func(e eventreq.Event) bool { return e.Kind == "mixed-releases" })
	})
	fixture.Lacks(t, current.Output()+other.Output(), "level=ERROR", "barnabas_history", "msg=audit node=1")

	other.Stop()
	c.AddKafka(2, "3.9.1", fixture.InDir(other.Dir))
	fixture.Equal(t, c.Read("orders", 0), "0:a=1", "1:b=2")
}
