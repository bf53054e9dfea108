//go:build interop

package rest

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"
)

const password = "a-password-of-the-sender"

// startSecureProxy returns a cluster of barnabas init whose node serves the proxy with the manual's
// properties, and a sender who may write to the topics app.*.
func startSecureProxy(t *testing.T) (*fixture.Secured, sender) {
	address := "127.0.0.1:" + real.FreePort(t)
	c := fixture.Init(t, 1, fixture.With("rest.listen="+address, "rest.login=true", "rest.tls.cert.file=server.pem", "rest.command.config=ui.properties"))
	c.Run("users create app --produce app.* --password-file " + fixture.PropertiesFile(t, password))
	c.CreateTopic("app.first", 1)
	c.CreateTopic("payroll", 1)

	proxy := sender{url: "https://" + address, client: &http.Client{Transport: &http.Transport{DialTLSContext: c.DialTLS}}}.as("app", password)
	real.Until(t, patience, "the user's first write", func() bool { return proxy.post("/topics/app.first/raw", "").status == 200 })
	return c, proxy
}

func TestSendersOfASecureCluster(t *testing.T) {
	t.Parallel()
	c, proxy := startSecureProxy(t)
	authority := filepath.Join(c.Out, "ca.pem")

	t.Run("Alertmanager", func(t *testing.T) {
		c.In(t).CreateTopic("app.alerts", 1)
		config := "route: {receiver: kafka, group_wait: 0s}\nreceivers:\n- name: kafka\n  webhook_configs:\n"
		for _, hook := range [][2]string{{"app.alerts", password}, {"app.alerts", "wrong"}, {"payroll", password}} {
			config += fmt.Sprintf("  - url: %s/topics/%s/raw\n    http_config:\n      basic_auth: {username: app, password: %s}\n      tls_config: {ca_file: %s}\n",
				proxy.url, hook[0], hook[1], authority)
		}
		file, address := filepath.Join(t.TempDir(), "alertmanager.yml"), "127.0.0.1:"+real.FreePort(t)
		fixture.Check(t, os.WriteFile(file, []byte(config), 0o600))
		alertmanager := real.Start(t, "alertmanager", real.Alertmanager(t,
			"--web.listen-address="+address, "--storage.path="+t.TempDir(), "--config.file="+file))

		alertmanager.UntilRunning(patience, "Alertmanager to take an alert", func() bool {
			response, err := http.Post("http://"+address+"/api/v2/alerts", "application/json", strings.NewReader(`[{"labels":{"alertname":"DiskFull"}}]`))
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		})
		fixture.Contains(t, c.In(t).Read("app.alerts", 0)[0], `"status":"firing"`, `"alertname":"DiskFull"`)
		alertmanager.UntilRunning(patience, "both rejections in Alertmanager's log", func() bool {
			return strings.Contains(alertmanager.Output(), "status code 401") && strings.Contains(alertmanager.Output(), "status code 403")
		})
	})

	t.Run("kafka-bridge-client", func(t *testing.T) {
		c.In(t).CreateTopic("app.python", 1)
		right := strings.Replace(proxy.url, "//", "//app:"+password+"@", 1)
		wrong := strings.Replace(proxy.url, "//", "//app:wrong@", 1)
		cmd := real.Python(t, "testdata/bridge_client.py", right, "app.python", wrong, "app.python", right, "payroll")
		cmd.Env = append(os.Environ(), "REQUESTS_CA_BUNDLE="+authority, "no_proxy=*")
		stdout, stderr, _ := real.Try(t, patience, cmd)

		fixture.Contains(t, stdout+stderr, "sent rejected rejected", "status=401", "status=403")
		fixture.Equal(t, c.In(t).Read("app.python", 0), `0:"a"="one"`, "1:b=two")
	})

	t.Run("nobody borrows the broker's rights", func(t *testing.T) {
		proxy.as("", "").post("/topics/payroll/raw", "x").expect(t, 401)
		proxy.post("/topics/payroll/raw", "x").expect(t, 403)
		if n := len(readAll(t, c.In(t), "payroll", 1)); n != 0 {
			t.Errorf("payroll has %d records, want none", n)
		}
	})

	t.Run("neither a quota nor wrong passwords hold up a verified sender", func(t *testing.T) {
		c.In(t).Run("users create slow --produce app.* --password-file " + fixture.PropertiesFile(t, password))
		c.In(t).Run("configs alter --user slow --add-config producer_byte_rate=100")
		slow := proxy.as("slow", password)
		real.Until(t, patience, "the slow user's first write", func() bool { return slow.post("/topics/app.first/raw", "").status == 200 })

		// The second request waits for the quota until the proxy gives up, and each wrong password takes a second.
		const attempts = 15
		var throttled, rejected atomic.Int32
		var others sync.WaitGroup
		defer others.Wait()
		others.Go(func() {
			slow.post("/topics/app.first/raw", strings.Repeat("x", 100<<10))
			throttled.Store(int32(slow.post("/topics/app.first/raw", "").status))
		})
		for range attempts {
			others.Go(func() {
				proxy.as("app", "wrong").post("/topics/app.first/raw", "")
				rejected.Add(1)
			})
		}

		// By the sixth rejection, the right password has been checked again.
		real.Until(t, patience, "six rejections", func() bool {
			proxy.post("/topics/app.first/raw", "").expect(t, 200)
			return rejected.Load() >= 6
		})
		if n, status := rejected.Load(), throttled.Load(); n == attempts || status != 0 {
			t.Errorf("the sender returned after %d rejections and the throttled status %d, want it to be ahead of both", n, status)
		}
		others.Wait()
		if status := throttled.Load(); status != http.StatusServiceUnavailable {
			t.Errorf("the throttled sender's status = %d, want 503", status)
		}
	})

	t.Run("a changed password stops working within five seconds, also during an upload", func(t *testing.T) {
		proxy.post("/topics/app.first/raw", "").expect(t, 200)
		c.In(t).CreateTopic("app.upload", 1)
		finishUpload := beginSlowUpload(t, proxy, "/topics/app.upload/raw")
		c.In(t).Run("users set-password app --no-revoke --yes --password-file " + fixture.PropertiesFile(t, "the-next-"+password))
		c.Login("app", "the-next-"+password).In(t).Await("topics list", "app.first")

		changed := time.Now()
		real.Until(t, patience, "the old password to be rejected", func() bool {
			age := time.Since(changed)
			status := proxy.post("/topics/app.first/raw", "").status
			if status == http.StatusOK && age > 5*time.Second {
				t.Fatalf("the old password worked %v after the change, want at most 5s", age)
			}
			return status == http.StatusUnauthorized
		})
		finishUpload().expect(t, 401)
		proxy.as("app", "the-next-"+password).post("/topics/app.upload/raw", "").expect(t, 200, `"offset":0`)
	})
}

// beginSlowUpload returns once the proxy has accepted a request's password. The body goes on until finish is called.
func beginSlowUpload(t *testing.T, proxy sender, path string) (finish func() reply) {
	transport := proxy.client.Transport.(*http.Transport).Clone()
	transport.ExpectContinueTimeout = patience
	proxy.client = &http.Client{Transport: transport}

	body, upload := io.Pipe()
	result := make(chan reply, 1)
	go func() { result <- proxy.send(http.MethodPost, path, body, "Expect", "100-continue") }()
	_, err := upload.Write([]byte("x"))
	fixture.Check(t, err)

	go func() {
		for range time.Tick(200 * time.Millisecond) {
			if _, err := upload.Write([]byte("x")); err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() { upload.Close() })
	return func() reply {
		upload.Close()
		return <-result
	}
}

// ledger has the value that each 200 has promised at each position.
type ledger struct {
	acknowledged atomic.Int64 // requests
	mu           sync.Mutex
	promised     map[position]string
}

// post sends one request of five records, and notes a 200's promises.
func (l *ledger) post(t *testing.T, proxy sender, name string, rng *rand.Rand) {
	var records, values []string
	for i := range 5 {
		values = append(values, fmt.Sprint(name, "-", i))
		records = append(records, fmt.Sprintf(`{"key":"%d","value":%q}`, rng.IntN(20), values[i]))
	}

	r := proxy.post("/topics/app.orders", envelope(records...), "Content-Type", textType)
	if r.status == http.StatusServiceUnavailable {
		return
	}
	if r.status != http.StatusOK || len(r.Offsets) != len(values) {
		t.Errorf("response = %d %s, want 200 with five offsets, or 503", r.status, r.text)
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	last := map[int32]int64{}
	for i, o := range r.Offsets {
		at := position{*o.Partition, *o.Offset}
		if other, taken := l.promised[at]; taken || at.offset < last[at.partition] {
			t.Errorf("%s got %+v, want a position after the request's earlier records that is not that of %q", values[i], at, other)
		}
		l.promised[at], last[at.partition] = values[i], at.offset
	}
	l.acknowledged.Add(1)
}

func TestEveryRecordOfEvery200SurvivesTheKillOfEachNode(t *testing.T) {
	t.Parallel()
	c, seed := fixture.Init(t, 3), testseed.New(t)
	c.Run("users create app --produce app.* --password-file " + fixture.PropertiesFile(t, password))
	c.CreateTopic("app.orders", 6)
	c.CreateTopic("payroll", 1)

	// The command has the admin's properties, whose rights no sender may get.
	proxy, _ := startProxy(t, c.User, "--login")
	proxy = proxy.as("app", password)
	for _, n := range c.Nodes {
		c.Login("app", password).Via(n).Await("topics list", "app.orders")
	}
	proxy.post("/topics/payroll/raw", "x").expect(t, 403)

	l := &ledger{promised: map[position]string{}}
	var senders sync.WaitGroup
	var done atomic.Bool
	stop := func() {
		done.Store(true)
		senders.Wait()
	}
	defer stop()
	for id := range 3 {
		senders.Go(func() {
			rng, pace := rand.New(rand.NewPCG(seed, uint64(id))), time.Tick(20*time.Millisecond)
			for n := 0; !done.Load() && !t.Failed(); n++ {
				l.post(t, proxy, fmt.Sprint(id, "-", n), rng)
				<-pace
			}
		})
	}

	awaitProgress := func(when string) {
		goal := l.acknowledged.Load() + 30
		real.Until(t, patience, "acknowledged requests "+when, func() bool { return l.acknowledged.Load() >= goal || t.Failed() })
	}
	for _, n := range c.Nodes {
		awaitProgress("with all nodes")
		c.Kill(n)
		awaitProgress("with a dead node")
		c.Start(n)
	}
	stop()

	stored := readAll(t, c.User, "app.orders", 6)
	for at, want := range l.promised {
		if r := stored[at]; r == nil || string(r.Value) != want {
			t.Fatalf("record at %+v = %+v, want the value %s", at, r, want)
		}
	}
	t.Logf("%d records were acknowledged, and %d stored", len(l.promised), len(stored))

	// With acks=1 the leader would take this record, and a kill is seldom early enough to show that.
	c.CreateTopicOn("app.strict", []int32{1, 2, 3}, "min.insync.replicas=3")
	c.AwaitISR("app.strict", 1, 3)
	c.Kill(c.Node(3))
	c.AwaitISR("app.strict", 1, 2)
	proxy.post("/topics/app.strict/raw", "x").expect(t, 503, "NOT_ENOUGH_REPLICAS")
}
