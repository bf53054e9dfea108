//go:build interop

package connect

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"barnabas/internal/operation/groups"
	"barnabas/test/support/connect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestMain(m *testing.M) { real.Main(m) }

func TestTheCommandsShowAndChangeConnectors(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	c.Succeeds("connectors list", "No connector was found")
	c.Fails("why --group connect-archive", "No worker of Kafka Connect is visible", "does not exist")

	replay := connect.Play(c.User, "failed")
	c.CreateTopic("order-status", 1)
	c.Produce("order-status", "1=paid", "status-connector-x=not JSON")
	replay.Write(connect.StatusTopic, connect.Record{Key: "stray", Value: new("x")}, connect.Record{Key: "status-task-copy-0", Value: new("{")})
	c.Commit("connect-copy", "order-status", 0, 1)

	list := c.Succeeds("connectors list", "CAUSE archive connect-cluster FAILED 0/1 - NoSuchFileException", "copy connect-cluster RUNNING 2/2 1 -")
	fixture.Lacks(t, list, "Warning", "order-status")
	c.Succeeds("connectors describe json-1", "task 0 FAILED", "Trace of task 0:", "Tolerance exceeded")
	c.Fails("connectors describe archiv", "has a connector archiv", "archive")
	c.Fails("connectors describe archive --cluster other", "belongs to connect-cluster")
	c.Fails("connectors pause copy", "connect.url.connect-cluster", "advertise http://127.0.0.1:")
	c.Fails("connectors list --all", "--all")
	c.As([]string{"connect.status.topics=missing"}).Succeeds("connectors list", "Topic missing", "connectors of connect-cluster are missing")

	checkWhy(t, c.User)
	checkChanges(t, c.User, replay)

	replay.Report("archive", "PAUSED", "")
	fixture.Lacks(t, c.Await("why --group connect-archive --interval 1ms", "Connector archive is PAUSED."), "no members", "consumers")

	replay.KillWorkers()
	c.Succeeds("connectors list", "copy connect-status LOST 0/2")
	c.Succeeds("why --group connect-copy --interval 1ms", "No worker of Kafka Connect is visible. Connector copy is LOST.")
	c.Fails("connectors resume copy --url "+replay.URL, "no worker is visible")
	fixture.Equal(t, replay.TakeRequests())
}

func checkWhy(t *testing.T, u fixture.User) {
	const failure = "Connector archive is FAILED. NoSuchFileException"
	const missing = "Consumer group 'connect-archive' does not exist"
	u.Exits(1, "why --group connect-archive", failure, missing)
	u.Exits(1, "why --group connect-archive -o json", `{"error":"`+failure, missing)

	u.Commit("connect-archive", "order-status", 0, 1)
	var e groups.Explanation
	fixture.Check(t, json.Unmarshal([]byte(u.Run("why --group connect-archive --interval 1ms -o json")), &e))
	if len(e.Reasons) != 2 || e.Reasons[0].Cause != "connector-failed" || !strings.HasPrefix(e.Reasons[0].Text, failure) {
		t.Errorf("reasons = %+v, want the failed connector and then the lack of members", e.Reasons)
	}
	fixture.Lacks(t, u.Succeeds("why --group connect-copy --interval 1ms"), "Connector", "worker")
}

func checkChanges(t *testing.T, u fixture.User, replay *connect.Replay) {
	ops := u.As([]string{"connect.url.connect-cluster=" + replay.URL, "connect.basic.auth.user.info=ops:secret"})
	ops.Succeeds("connectors restart copy", "Nothing was restarted")
	fixture.Equal(t, replay.TakeRequests())

	var attempts atomic.Int32
	replay.OnChange(func(w http.ResponseWriter, _ *http.Request) {
		if attempts.Add(1) == 1 {
			w.WriteHeader(http.StatusConflict)
			return
		}
		replay.Report("archive", "FAILED", "a.B: first\nCaused by: java.io.IOException: disk full\n\tat c.D")
		w.WriteHeader(http.StatusAccepted)
	})
	ops.Exits(1, "connectors restart archive -o json", `"succeeded":false`, "archive is FAILED. IOException: disk full")
	const restart = "POST /connectors/archive/restart?includeTasks=true&onlyFailed=true as ops:secret"
	fixture.Equal(t, replay.TakeRequests(), "GET / as ops:secret", restart, restart)

	replay.OnChange(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"error_code":404,"message":"Unknown connector copy"}`)
	})
	ops.Exits(1, "connectors pause copy", "404 Not Found: Unknown connector copy")
	replay.TakeRequests()

	fixture.Lacks(t, ops.Succeeds("consume order-status"), "no effect")
}

//tier:release runs a cluster for a rarer case of a command
func TestAFrozenBrokerLeavesAPartialListAndNothingLost(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.With(real.PatientPeers, "zookeeper.session.timeout.ms=60000"))
	connect.Play(c.User, "failed")

	// A frozen leader of the quorum would stop more than its broker. Of the two others, one is
	// not the group's coordinator, and both lead a part of the status topic.
	leader := real.QuorumLeader(t, c.Node(1).QuorumNode, c.Node(2).QuorumNode, c.Node(3).QuorumNode)
	for _, n := range c.Nodes {
		if n.QuorumNode == leader {
			continue
		}
		n.Freeze()
		list := c.Succeeds("connectors list", fmt.Sprintf("broker %d did not respond", n.ID), "a part of topic connect-status could not be read", "CONNECTOR")
		n.Thaw()
		fixture.Lacks(t, list, "LOST", "UNASSIGNED")
	}
}
