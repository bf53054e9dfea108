package connectors

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A script is the connector's own state and its task's, for each second after the request. The last holds.
// A state with a "'" is a newer record than the one before the request, and "-" is no task.
func TestAChangeSucceedsOnlyIfTheTopicShowsIt(t *testing.T) {
	for _, test := range []struct {
		change         Change
		before, script string
		want           string
	}{
		{Restart, "RUNNING FAILED", "RUNNING FAILED,RUNNING RESTARTING',RUNNING RUNNING'", "true after 7s"},
		{Restart, "RUNNING FAILED", "RUNNING RUNNING',RUNNING RUNNING',RUNNING RUNNING',RUNNING FAILED'", "false after 3s"},
		{Restart, "RUNNING FAILED", "RUNNING FAILED", "false after 25s"},
		{Restart, "PAUSED FAILED", "PAUSED FAILED,PAUSED PAUSED'", "true after 1s"},
		{RestartAll, "RUNNING RUNNING", "RUNNING' RUNNING", "false after 25s"},
		{RestartAll, "RUNNING RUNNING", "RUNNING' RUNNING'", "true after 5s"},
		{Pause, "RUNNING FAILED", "RUNNING FAILED,PAUSED' FAILED", "true after 1s"},
		{Pause, "RUNNING RUNNING", "PAUSED' LOST", "false after 25s"},
		{Stop, "RUNNING FAILED", "STOPPED' FAILED,STOPPED' UNASSIGNED',STOPPED' -", "true after 2s"},
		{Stop, "FAILED -", "FAILED -", "false after 0s"},
		{Resume, "STOPPED -", "RUNNING' -,RUNNING' UNASSIGNED',RUNNING' RUNNING'", "true after 7s"},
		{Resume, "PAUSED FAILED", "RUNNING' FAILED", "false after 0s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			script := strings.Split(test.script, ",")
			list := func(context.Context) (Listing, error) {
				second := min(int(time.Since(start)/time.Second), len(script)-1)
				return Listing{Connectors: []Connector{scripted(script[second])}}, nil
			}

			ctx, cancel := context.WithTimeout(t.Context(), changeTimeout)
			defer cancel()
			outcome := awaitOutcome(ctx, list, scripted(test.before), test.change)
			if got := fmt.Sprintf("%t after %v", outcome.Succeeded, time.Since(start).Truncate(time.Second)); got != test.want {
				t.Errorf("%s from %q through %q = %s (%s), want %s", test.change, test.before, test.script, got, outcome.Message, test.want)
			}
		})
	}
}

func scripted(states string) Connector {
	c := Connector{Name: "c", State: Running, statusTopic: "s"}
	for i, word := range strings.Fields(strings.TrimSuffix(states, "-")) {
		state, isNew := strings.CutSuffix(word, "'")
		p := Part{Task: i - 1, State: State(state)}
		if isNew {
			p.record.offset = 1
		}
		if c.Parts = append(c.Parts, p); p.State.rank() < c.State.rank() {
			c.State = p.State
		}
	}
	return c
}

func TestWrongSettingsAreNamedWithoutTheirSecrets(t *testing.T) {
	for setting, want := range map[string]string{
		"connect.url.g=http://u:hunter2@localhost:1":      "a password belongs in",
		"connect.url.g=localhost:1":                       "http://HOST:PORT",
		"connect.url.g=http://localhost:1?key=hunter2":    "http://HOST:PORT",
		"connect.basic.auth.user.info=hunter2":            "USER:PASSWORD",
		"connect.ssl.truststore.location=missing-ca.file": "connect.ssl",
	} {
		name, value, _ := strings.Cut(setting, "=")
		_, err := NewAPI(map[string]string{name: value}, nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: error = %v, want one with %q and without the password", setting, err, want)
		}
	}
}

func TestOnlyAWorkerOfThisClusterIsUsed(t *testing.T) {
	var requests atomic.Int32
	worker := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if user, password, _ := r.BasicAuth(); user != "ops" || password != "a:b" {
			http.Error(w, "User cannot access the resource.", http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, `{"kafka_cluster_id":"ours"}`)
	}))
	defer worker.Close()
	redirect := httptest.NewServer(http.RedirectHandler(worker.URL, http.StatusTemporaryRedirect))
	defer redirect.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: worker.Certificate().Raw}))

	for _, test := range []struct {
		urls, login, clusterID, want string
		requests                     int32
	}{
		{redirect.URL + "," + worker.URL + "/", "ops:a:b", "ours", worker.URL + " <nil>", 1},
		{redirect.URL, "ops:a:b", "ours", "no redirect is followed", 0},
		{worker.URL, "ops:a:b", "other", "is no worker of this Kafka cluster", 1},
		{worker.URL, "ops:wrong", "ours", "check connect.basic.auth.user.info", 1},
	} {
		api, err := NewAPI(map[string]string{
			"connect.url.g": test.urls, userProperty: test.login, "connect.ssl.truststore.type": "PEM", "connect.ssl.truststore.certificates": ca,
		}, nil)
		if err != nil {
			t.Fatal(err)
		}

		found, err := api.findWorker(t.Context(), "g", test.clusterID)
		got := fmt.Sprint(found, " ", err)
		if n := requests.Swap(0); !strings.Contains(got, test.want) || n != test.requests {
			t.Errorf("worker among %s = %q after %d requests to it, want %q after %d", test.urls, got, n, test.want, test.requests)
		}
	}
}
