//go:build interop

package metrics

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"barnabas/barnabastest"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnUncleanElectionAndItsTruncationAreCounted(t *testing.T) {
	controller := startBroker(t, 1, "auto.leader.rebalance.enable=false")
	connect := "zookeeper.connect=" + controller.Keeper
	leader, follower := startBroker(t, 2, connect, "controlled.shutdown.enable=false"), startBroker(t, 3, connect)
	createTopic(t, []string{controller.Addr, leader.Addr, follower.Addr}, "orders", []int32{2, 3}, "unclean.leader.election.enable=true")
	produce(t, leader.Addr, "orders", 3)
	follower.Stop()
	produce(t, leader.Addr, "orders", 10)
	leader.Stop()
	const offline, unclean = "kafka_controller_kafkacontroller_offlinepartitionscount", "kafka_controller_controllerstats_uncleanleaderelections_total"
	awaitValues(t, controller.http, page{offline: 1, unclean: 0})
	follower.Restart(t)
	awaitValues(t, controller.http, page{offline: 0, unclean: 1, "kafka_controller_kafkacontroller_preferredreplicaimbalancecount": 1})
	leader.Restart(t)
	awaitValues(t, leader.http, page{"barnabas_set_aside_records": 10, "barnabas_truncated_committed_records_total": 10})
}

func TestDenialsAreCounted(t *testing.T) {
	b := startBroker(t, 1, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer")
	awaitValues(t, b.http, page{"barnabas_authorization_denials_total": 0})
	raw.Ask[kmsg.Response](t, b.Addr, raw.ProduceRequest(9, -1, "orders", 0, batch(1, 1)))
	awaitValues(t, b.http, page{"barnabas_authorization_denials_total": 1,
		`kafka_network_requestmetrics_errors_total{error="TOPIC_AUTHORIZATION_FAILED",request="Produce"}`: 1})
}

// This broker runs in the test's process, where the race detector sees it.
//
//tier:release runs a cluster to check a report
//race:both runs a broker in the test's process
func TestScrapesRunAlongsideTrafficAndARestart(t *testing.T) {
	endpoint := "127.0.0.1:" + real.FreePort(t)
	cluster := barnabastest.Start(t, barnabastest.WithTopic("orders", 1), barnabastest.WithProperty("http.listen", endpoint))
	var scrapers sync.WaitGroup
	t.Cleanup(scrapers.Wait)
	for range 2 {
		scrapers.Go(func() {
			for t.Context().Err() == nil {
				get(endpoint + "/readyz?in-sync")
				if status, body := get(endpoint + "/metrics"); status == http.StatusOK && !strings.Contains(body, "brokerstate") {
					t.Errorf("incomplete page:\n%s", body)
				}
			}
		})
	}
	addr := cluster.Addrs()[0]
	raw.Coordinated(t, addr, "billing")
	for i := range int64(20) {
		produce(t, addr, "orders", 2)
		commit(t, addr, "billing", "orders", i+1)
	}
	awaitValues(t, endpoint, page{`barnabas_request_duration_seconds_count{request="Produce"}`: 20})
	cluster.Stop(0)
	cluster.Restart(0)
	awaitValues(t, endpoint, page{`barnabas_consumer_group_lag{group="billing",topic="orders"}`: 20})
}
