//go:build interop

package metrics

import (
	"bytes"
	"encoding/json"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

const alertmanagerFile = "../../../packaging/monitoring/alertmanager.yml"

// startAlertmanager returns its address.
func startAlertmanager(t *testing.T, config string) string {
	addr := "127.0.0.1:" + real.FreePort(t)
	file := writeFile(t, filepath.Join(t.TempDir(), "alertmanager.yml"), config)
	real.Start(t, "alertmanager", real.Alertmanager(t, "--web.listen-address="+addr, "--storage.path="+t.TempDir(), "--config.file="+file))
	awaitStatus(t, addr+"/-/ready", http.StatusOK)
	return addr
}

type alert struct {
	Labels map[string]string `json:"labels"`
}

// String returns the alert's name with what it is about.
func (a alert) String() string {
	l := a.Labels
	return strings.TrimSpace(strings.TrimPrefix(l["alertname"], "Barnabas") + " " + l["group"] + l["code"] + l["instance"])
}

// notifying returns the alerts of a job that are neither inhibited nor excluded, in order.
func notifying(t *testing.T, alertmanager, job string) (names []string) {
	var alerts []alert
	_, body := get(alertmanager + "/api/v2/alerts?inhibited=false&receiver=on-call&filter=job%3D" + job)
	fixture.Check(t, json.Unmarshal([]byte(body), &alerts))
	for _, a := range alerts {
		names = append(names, a.String())
	}
	slices.Sort(names)
	return names
}

// raise posts alerts, each written as a name or as name,label=value.
func raise(t *testing.T, alertmanager, job, firing string) {
	var alerts []alert
	for text := range strings.FieldsSeq(firing) {
		name, label, _ := strings.Cut(text, ",")
		fixture.Contains(t, readFile(t, alertsFile), "alert: Barnabas"+name)
		a := alert{map[string]string{"job": job, "alertname": "Barnabas" + name}}
		if key, value, found := strings.Cut(label, "="); found {
			a.Labels[key] = value
		}
		alerts = append(alerts, a)
	}

	body, err := json.Marshal(alerts)
	fixture.Check(t, err)
	response, err := client.Post("http://"+alertmanager+"/api/v2/alerts", "application/json", bytes.NewReader(body))
	fixture.Check(t, err)
	fixture.Check(t, response.Body.Close())
}

// Each case is a cluster of its own, so that none may inhibit another's alerts.
func TestOnlyCausesNotify(t *testing.T) {
	cases := []struct{ job, firing, want string }{
		{
			job: "dead-node",
			firing: `BrokerDown UnderReplicatedPartitions UnderMinISR OfflinePartitions QuorumVoterDown BackupLate Problem,code=broker-down
				Problem,code=voter-down Problem,code=partition-under-replicated Problem,code=moves-stalled`,
			want: "BrokerDown",
		},
		{"no-quorum", "QuorumNoLeader ZooKeeperDisconnected ControllerCount Problem,code=quorum-unavailable", "QuorumNoLeader"},
		{"full-disk", "DiskFull DiskSpaceLow DiskFillingUp Problem,code=disk-full ConsumerGroupStalled,group=a TransactionBlocksGroups", "DiskFull"},
		{"team", "TeamOverLimit Warning,code=team-over-limit", "TeamOverLimit"},
		{"slow-follower", "UnderReplicatedPartitions", "UnderReplicatedPartitions"},
		{"unrelated", "BrokerDown LoginsFailing Problem,code=possible-loss", "BrokerDown, LoginsFailing, Problem possible-loss"},
		{
			job:    "groups",
			firing: "ConsumerGroupStalled,group=a ConsumerGroupLagGrowing,group=b ConsumerGroupStalled,group=example-batch-nightly",
			want:   "ConsumerGroupLagGrowing b, ConsumerGroupStalled a",
		},
	}
	alertmanager := startAlertmanager(t, readFile(t, alertmanagerFile))
	for _, c := range cases {
		raise(t, alertmanager, c.job, c.firing)
	}

	for _, c := range cases {
		eventually(t, func() string {
			got := strings.Join(notifying(t, alertmanager, c.job), ", ")
			return unless(got == c.want, "%s: notifications = %q, want %q", c.job, got, c.want)
		})
	}
}
