//go:build interop

package limits

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestProbesAreExemptFromQuotas(t *testing.T) {
	b, _, _ := startFreezable(t)
	addr := b.Info().Listeners[0].Address()
	raw.Ask[*kmsg.AlterClientQuotasResponse](t, addr, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "request_percentage", Value: 0.000001}}}}})
	throttled := func(clientID string) bool {
		nc, r := dial(t, addr), &kmsg.ApiVersionsRequest{Version: 2}
		defer nc.Close()
		_, err := nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, r, 1))
		check(t, err)
		response, err := receive(nc, r)
		check(t, err)
		return response.(*kmsg.ApiVersionsResponse).ThrottleMillis > 0
	}
	real.Until(t, time.Minute, "the principal is throttled", func() bool { return throttled("client") })
	if throttled(wire.ProbeClientID) {
		t.Error("a probe was throttled")
	}
}

//tier:release starts Kafka
func TestDetectionIsOffBesideKafka(t *testing.T) {
	metrics := "127.0.0.1:" + real.FreePort(t)
	first := real.Barnabas(t, 1, "http.listen="+metrics)
	connect := "zookeeper.connect=" + first.Keeper
	real.Barnabas(t, 2, connect)
	zk, err := zookeeper.New(zookeeper.Options{Connect: first.Keeper, SessionTimeout: 30 * time.Second})
	check(t, err)
	check(t, zk.Start(context.Background()))
	defer zk.Close()

	awaitDetection(t, metrics, "1")
	kafka := real.Kafka(t, "3.9.1", 3, first.Keeper)
	awaitDetection(t, metrics, "0")
	if _, exists, err := zk.Exists(t.Context(), znode.HealthPath(3)); exists || err != nil {
		t.Errorf("health report of broker 3 exists = %t, %v; want false", exists, err)
	}
	kafka.Stop()
	awaitDetection(t, metrics, "1")
}

func awaitDetection(t *testing.T, metrics, active string) {
	t.Helper()
	real.Until(t, time.Minute, "barnabas_failure_detection_active is "+active, func() bool {
		r, err := http.Get("http://" + metrics + "/metrics")
		if err != nil {
			return false
		}
		defer r.Body.Close()
		page, err := io.ReadAll(r.Body)
		return err == nil && regexp.MustCompile(`(?m)^barnabas_failure_detection_active\S* `+active).Match(page)
	})
}
