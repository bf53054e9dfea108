//go:build bench

package bench

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// restProxy is a barnabas rest-proxy with a client for it.
type restProxy struct {
	*real.Process
	url    string
	client *http.Client
}

func startRESTProxy(t *testing.T, broker string) restProxy {
	address := "127.0.0.1:" + real.FreePort(t)
	p := real.Start(t, "rest-proxy", exec.Command(real.Binary(t), "rest-proxy", "--listen", address, "--bootstrap-server", broker))
	p.UntilRunning(time.Minute, "the proxy's address", func() bool { return strings.Contains(p.Output(), address) })
	return restProxy{p, "http://" + address, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100}}}
}

// post returns the status of a request, and fails the test unless that is 200 or 503.
func (p restProxy) post(t *testing.T, topic string, body []byte) int {
	response, err := p.client.Post(p.url+"/topics/"+topic, "application/vnd.kafka.json.v2+json", bytes.NewReader(body))
	if err != nil {
		t.Errorf("post: %v", err)
		return 0
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK && response.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("response = %d %.200s (%v), want 200 or 503", response.StatusCode, text, err)
	}
	return response.StatusCode
}

// kibibyteValue is a JSON string of 1 KiB.
var kibibyteValue = `"` + strings.Repeat("0123456789abcdef", 64)[2:] + `"`

func restBody(records int, value string) []byte {
	record := `{"value":` + value + `}`
	return []byte(`{"records":[` + strings.Repeat(record+",", records-1) + record + `]}`)
}

// TestRESTProxyBesideProduce sends the same records through the proxy, in requests of 100, and through barnabas produce.
func TestRESTProxyBesideProduce(t *testing.T) {
	const records, perRequest, senders = 200_000, 100, 8
	broker := real.Barnabas(t, 1)
	proxy := startRESTProxy(t, broker.Addr)
	body, lines := restBody(perRequest, kibibyteValue), strings.Repeat(kibibyteValue+"\n", records)

	var viaProxy, viaProduce series
	for round := range rounds + 1 {
		topic := fmt.Sprint("rest-", round)
		createTopic(t, broker.Addr, topic, 8)

		start := time.Now()
		produce := exec.Command(real.Binary(t), "produce", topic, "--bootstrap-server", broker.Addr)
		produce.Stdin = strings.NewReader(lines)
		real.Run(t, 10*time.Minute, produce)
		produceRate := records / time.Since(start).Seconds() / 1000

		start = time.Now()
		var running sync.WaitGroup
		for range senders {
			running.Go(func() {
				for range records / perRequest / senders {
					if status := proxy.post(t, topic, body); status != http.StatusOK {
						t.Errorf("status = %d, want 200", status)
						return
					}
				}
			})
		}
		running.Wait()

		if round > 0 { // the first is warm-up
			viaProxy = append(viaProxy, records/time.Since(start).Seconds()/1000)
			viaProduce = append(viaProduce, produceRate)
		}
	}

	ratio := viaProxy.median() / viaProduce.median()
	t.Logf("thousand records of 1 KiB per second: proxy %v, produce %v, ratio %.2f", viaProxy, viaProduce, ratio)
	if ratio < 0.4 {
		t.Errorf("the proxy has %.2f of the rate of produce, want at least 0.4", ratio)
	}
}

// TestRESTProxyMemory has a hundred senders post 8 MiB each at once, and retry after Retry-After.
func TestRESTProxyMemory(t *testing.T) {
	const senders, limitMB = 100, 300
	broker := real.Barnabas(t, 1)
	createTopic(t, broker.Addr, "large", 8)

	for name, body := range map[string][]byte{
		"records of 1 KiB": restBody(8100, kibibyteValue),
		"100,000 records":  restBody(100_000, `"`+strings.Repeat("x", 70)+`"`),
	} {
		proxy, start := startRESTProxy(t, broker.Addr), time.Now()
		var retries atomic.Int64
		var running sync.WaitGroup
		for range senders {
			running.Go(func() {
				for proxy.post(t, "large", body) == http.StatusServiceUnavailable {
					retries.Add(1)
					<-time.After(time.Second)
				}
			})
		}
		running.Wait()

		peak := peakResidentMB(proxy.PID()) * (1 << 20) / 1e6
		t.Logf("%s: %d bodies of %d bytes took %.0f s and %d retries; peak memory %.0f MB",
			name, senders, len(body), time.Since(start).Seconds(), retries.Load(), peak)
		if peak >= limitMB {
			t.Errorf("%s: peak memory = %.0f MB, want under %d MB", name, peak, limitMB)
		}
		proxy.Stop()
	}
}

// TestRESTProxyMemoryWhileBrokersAreFrozen has 2,000 senders post 140 KB each, and retry a second after any failure.
func TestRESTProxyMemoryWhileBrokersAreFrozen(t *testing.T) {
	const senders, frozenFor, limitMB = 2000, 30 * time.Second, 300
	broker := real.Barnabas(t, 1)
	createTopic(t, broker.Addr, "hooks", 8)
	body := restBody(135, kibibyteValue)

	for _, timeout := range []time.Duration{5 * time.Second, 5 * time.Minute} {
		proxy := startRESTProxy(t, broker.Addr)
		proxy.post(t, "hooks", body)
		proxy.client.Timeout = timeout
		isStored := func() bool {
			response, err := proxy.client.Post(proxy.url+"/topics/hooks", "application/vnd.kafka.json.v2+json", bytes.NewReader(body))
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		}

		broker.Signal(syscall.SIGSTOP)
		time.AfterFunc(frozenFor, func() { broker.Signal(syscall.SIGCONT) })
		start := time.Now()
		var retries atomic.Int64
		var running sync.WaitGroup
		for range senders {
			running.Go(func() {
				for !isStored() {
					retries.Add(1)
					<-time.After(time.Second)
				}
			})
		}
		running.Wait()

		peak := peakResidentMB(proxy.PID()) * (1 << 20) / 1e6
		t.Logf("senders with a timeout of %v were done after %.0f s and %d retries; peak memory %.0f MB",
			timeout, time.Since(start).Seconds(), retries.Load(), peak)
		if peak >= limitMB {
			t.Errorf("with a timeout of %v, peak memory = %.0f MB, want under %d MB", timeout, peak, limitMB)
		}
		proxy.Stop()
	}
}

// TestRESTProxyStoresABurstOverHTTPS sends 2,000 webhooks at once, with a login, to the cluster of barnabas init.
// It needs an idle machine: a sender that gets no CPU time for seconds is closed as stalled.
func TestRESTProxyStoresABurstOverHTTPS(t *testing.T) {
	const webhooks, password = 2000, "a-password-of-the-sender"
	c := fixture.Init(t, 3)
	c.Run("users create app --produce hooks --password-file " + fixture.PropertiesFile(t, password))
	c.CreateTopic("hooks", 1)
	for _, n := range c.Nodes {
		c.Login("app", password).Via(n).Await("topics list", "hooks")
	}

	address := "127.0.0.1:" + real.FreePort(t)
	p := real.Start(t, "rest-proxy", c.Command("rest-proxy --login --listen "+address+" --tls-cert-file "+c.Nodes[0].Home()+"/server.pem"))
	p.UntilRunning(time.Minute, "the proxy's address", func() bool { return strings.Contains(p.Output(), address) })
	proxy := restProxy{p, "https://app:" + password + "@" + address, &http.Client{Transport: &http.Transport{DialTLSContext: c.DialTLS}}}

	body, start := restBody(1, `"`+strings.Repeat("x", 140_000)+`"`), time.Now()
	var acknowledged atomic.Int64
	var running sync.WaitGroup
	for range webhooks {
		running.Go(func() {
			if proxy.post(t, "hooks", body) == http.StatusOK {
				acknowledged.Add(1)
			}
		})
	}
	running.Wait()

	t.Logf("the burst took %.1f s", time.Since(start).Seconds())
	if _, end, err := c.Bounds("hooks", 0); err != nil || acknowledged.Load() != webhooks || end < webhooks {
		t.Errorf("%d webhooks got 200, and %d are stored (%v), want %d", acknowledged.Load(), end, err, webhooks)
	}
}
