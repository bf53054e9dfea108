//go:build interop

package registry

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

type registration struct {
	Subject, Schema string
	ID, Version     int
}

func TestConcurrentRegistrationsSurviveAKilledLeader(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3)
	var apis []api
	var addrs []string
	for _, n := range nodes {
		address := "127.0.0.1:" + real.FreePort(t)
		n.Properties = []string{"schema.registry.listen=" + address, "min.insync.replicas=2"}
		apis, addrs = append(apis, at(t, "http://"+address)), append(addrs, n.Addr)
	}
	real.StartNodes(t, nodes...)
	apis[0].eventually(`PUT /config {"compatibility":"NONE"} => {}`)

	var mu sync.Mutex
	var acknowledged []registration
	var counts [3]atomic.Int64
	var writers sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer func() { stop(); writers.Wait() }()
	for w := range 6 {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				r := registration{Subject: fmt.Sprint("s", i%4), Schema: record(fmt.Sprintf("W%d_%d", w, i))}
				status, response, err := apis[w%3].try(ctx, "POST", "/subjects/"+r.Subject+"/versions", `{"schema":`+quote(r.Schema)+`}`)
				switch {
				case err != nil:
					return // its broker was killed
				case status == http.StatusOK && json.Unmarshal([]byte(response), &r) == nil:
					mu.Lock()
					acknowledged = append(acknowledged, r)
					mu.Unlock()
					counts[w%3].Add(1)
				case status != http.StatusInternalServerError:
					t.Errorf("registration response = %d %s, want 200 or 500", status, response)
				}
			}
		})
	}
	progress := func(except int) {
		for i := range counts {
			before := counts[i].Load()
			real.Until(t, patience, fmt.Sprint("registrations through node ", i+1), func() bool { return i == except || counts[i].Load() >= before+10 })
		}
	}
	progress(-1)
	topics, err := kadm.NewClient(kafka(t, addrs)).ListTopics(t.Context(), "_schemas")
	must(t, err)
	leader := int(topics["_schemas"].Partitions[0].Leader) - 1
	nodes[leader].Kill()
	progress(leader)
	stop()
	writers.Wait()
	nodes[leader].Launch(t)
	nodes[leader].AwaitInSync(t)
	t.Logf("acknowledged through each node: %d, %d and %d; the leader was node %d", counts[0].Load(), counts[1].Load(), counts[2].Load(), leader+1)

	for i, a := range apis {
		a.eventually(`GET /subjects/none/versions => !40401`) // never stale
		_, response, err := a.try(t.Context(), "GET", "/schemas", "")
		must(t, err)
		var all []registration
		must(t, json.Unmarshal([]byte(response), &all))
		byID := map[int]registration{}
		for _, r := range all {
			if other, ok := byID[r.ID]; ok {
				t.Errorf("node %d has one id for %+v and %+v", i+1, other, r)
			}
			byID[r.ID] = r
		}
		for _, r := range acknowledged {
			if byID[r.ID] != r {
				t.Errorf("%+v was acknowledged, but node %d has %+v", r, i+1, byID[r.ID])
			}
		}
	}
	nodes[leader].AwaitPage(t, "/metrics", "barnabas_registry_subjects 4\n")
}

func TestALeaderThatIsCutOffNeverDeniesAnID(t *testing.T) {
	t.Parallel()
	zookeeper := real.StartKeeper(t)
	var brokers []*real.BarnabasBroker
	var apis []api
	for id := range 2 {
		address := "127.0.0.1:" + real.FreePort(t)
		brokers = append(brokers, real.Barnabas(t, id, "zookeeper.connect="+zookeeper.Addr,
			"schema.registry.listen="+address, "offsets.topic.replication.factor=2", real.PatientPeers))
		apis = append(apis, at(t, "http://"+address))
	}
	apis[0].eventually(`POST /subjects/people-value/versions {"schema":<age>} => {"id":1}`)
	apis[0].run(`
		POST /subjects/pets-value/versions {"schema":<legs>} => {"id":2}
		POST /subjects/:.eu:payments-value/versions {"schema":<cents>} => {"id":1}`)
	topics, err := kadm.NewClient(kafka(t, []string{brokers[0].Addr})).ListTopics(t.Context(), "_schemas")
	must(t, err)
	leader := topics["_schemas"].Partitions[0].Leader
	follower := brokers[1-leader]

	// The follower can confirm that there is no other leader.
	zookeeper.Signal(syscall.SIGSTOP)
	apis[leader].eventually(`GET /schemas/ids/9 => !40403`)
	zookeeper.Signal(syscall.SIGCONT)

	// The follower takes over once the paused leader's session expires. Then ZooKeeper confirms.
	brokers[leader].Signal(syscall.SIGSTOP)
	successor := apis[1-leader]
	successor.eventually(`GET /schemas/ids/9 => !40403`)
	successor.eventually(`POST /subjects/cars-value/versions {"schema":<wheels>} => {"id":3}`)
	successor.eventually(`POST /subjects/:.eu:payments-value/versions {"schema":<cents tip?>} => {"id":2}`)

	// The former leader resumes with nobody to tell it of those schemas.
	follower.Kill()
	zookeeper.Kill()
	brokers[leader].Signal(syscall.SIGCONT)
	apis[leader].run(`
		GET /schemas/ids/3 => !50002 another may have it
		GET /schemas/ids/2?subject=payments-value => !50002 another may have it
		GET /schemas/ids/1?subject=payments-value => {"schema":<cents>}
		GET /schemas/ids/1?subject=named-after-a-topic => {"schema":<age>}
		GET /subjects/people-value/versions/1 => {"id":1}`)
}
