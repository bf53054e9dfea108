//go:build interop

package metrics

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// addTeam gives the topic orders to the team shop, and returns the first page that shows it.
func addTeam(t *testing.T, u fixture.User, metrics string) (body string) {
	u.Run("configs alter --broker-defaults --add-config team.shop.prefixes=orders,team.shop.max.total.partitions=9")
	real.Until(t, time.Minute, "the team's metrics", func() bool {
		body = awaitStatus(t, metrics+"/metrics", http.StatusOK)
		return strings.Contains(body, `barnabas_team_max_partitions{team="shop"} 9`)
	})
	return body
}

func teamMetrics(t *testing.T) string {
	b := startWithTopic(t)
	return addTeam(t, fixture.UserOf(t, b.Addr), b.http)
}

//tier:release runs a cluster to check a report
func TestATeamsBytesOutlastItsTopics(t *testing.T) {
	b := startBroker(t, 1)
	u := fixture.UserOf(t, b.Addr)
	fixture.Lacks(t, awaitStatus(t, b.http+"/metrics", http.StatusOK), "barnabas_team_")
	addTeam(t, u, b.http)

	size := float64(len(batch(1, 100)))
	write := func(topic string) {
		u.CreateTopic(topic, 1)
		produce(t, b.Addr, topic, 1)
	}
	expect := func(written, kept float64) {
		t.Helper()
		awaitValues(t, b.http, page{
			`barnabas_team_bytes_in_total{team="shop"}`: written * size,
			`barnabas_team_stored_bytes{team="shop"}`:   kept * size,
			`barnabas_team_partitions{team="shop"}`:     kept,
		})
	}

	write("orders")
	write("dlq.orders")
	write("other")
	expect(2, 2)

	// No scrape sees the second batch while its topic exists.
	produce(t, b.Addr, "orders", 1)
	u.Run("topics delete orders --yes")
	expect(3, 1)

	u.AwaitGone("why orders", "being deleted")
	write("orders")
	expect(4, 2)

	u.Run("configs alter --broker-defaults --add-config team.shop.prefixes=[orders,other]")
	expect(4, 3)
}

func TestAlertsOfTeamsAndOfDisksThatFill(t *testing.T) {
	const interval, perHour, hours = 300, 12, 12
	r := recording{}
	for i := range hours*perHour + 1 {
		hour := float64(i) / perHour
		for dir, free := range map[string]float64{
			"fills":     1000 - 35*hour,
			"slow":      1000 - 10*hour,
			"retention": 100 - 40*float64(i%perHour)/perHour,
			"moved":     1000 - 600*min(max(0, hour-7)*4, 1),
		} {
			r.add("barnabas_log_dir_free_bytes", 1, fmt.Sprintf("dir=%q", dir), free)
		}

		for node := range 3 {
			for team, use := range map[string][2]int{"within": {30, 3}, "large": {31, 3}, "wide": {30, 4}} {
				label := fmt.Sprintf("team=%q", team)
				r.add("barnabas_team_stored_bytes", node, label, use[0])
				r.add("barnabas_team_partitions", node, label, use[1])
				r.add("barnabas_team_max_bytes", node, label, 90)
				r.add("barnabas_team_max_partitions", node, label, 9)
			}
			r.add("barnabas_team_stored_bytes", node, `team="unlimited"`, 1000)
		}
	}

	everFired := func(labels, alert string) string {
		return fmt.Sprintf(`group by (%s) (count_over_time(ALERTS{alertname=%q, alertstate="firing"}[%dh]))`, labels, alert, hours)
	}
	checkRules(t, r, interval,
		expectation{everFired("dir", "BarnabasDiskFillingUp"), hours * 3600, []string{`{dir="fills"}`}},
		expectation{everFired("team, limit", "BarnabasTeamOverLimit"), hours * 3600,
			[]string{`{team="large", limit="max.total.bytes"}`, `{team="wide", limit="max.total.partitions"}`}})
}
