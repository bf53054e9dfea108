package ui

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/operation"
	"barnabas/internal/operation/groups"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// deafConn loses the response to the request that has its marker.
type deafConn struct {
	net.Conn
	marker string
	isDeaf atomic.Bool
}

func (c *deafConn) Write(request []byte) (int, error) {
	if strings.Contains(string(request), c.marker) {
		c.isDeaf.Store(true)
	}
	return c.Conn.Write(request)
}

func (c *deafConn) Read(response []byte) (int, error) {
	n, err := c.Conn.Read(response)
	if c.isDeaf.Load() {
		return 0, net.ErrClosed
	}
	return n, err
}

func TestARecordWhoseAcknowledgmentIsLostMayHaveBeenStored(t *testing.T) {
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("t", 1)))
	s.own.connector.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return &deafConn{Conn: conn, marker: "unheard"}, err
	}

	post(t, s, "produce", `{"name":"t","value":"dW5oZWFyZA=="}`, http.StatusBadGateway, `"result":"unknown"`)
	if got := endOffset(t, k, "t", 0); got != 1 {
		t.Errorf("end offset = %d, want 1", got)
	}
	post(t, s, "produce", `{"name":"absent"}`, http.StatusNotFound, `"result":"not-done"`)
}

// forgetfulConn loses the response to the next request with the API key in lose, which its connections share.
type forgetfulConn struct {
	deafConn
	lose *atomic.Int32
}

func (c *forgetfulConn) Write(request []byte) (int, error) {
	if c.lose.CompareAndSwap(int32(binary.BigEndian.Uint16(request[4:])), -1) {
		c.isDeaf.Store(true)
	}
	return c.Conn.Write(request)
}

func TestAChangeWhoseResponseIsLostMayHaveBeenMade(t *testing.T) {
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("t", 1)))
	commit(t, k, "g", "t", 0, 0)
	var lose atomic.Int32
	s.own.connector.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return &forgetfulConn{deafConn{Conn: conn}, &lose}, err
	}

	for _, c := range []struct {
		key          kmsg.Key
		action, body string
	}{
		{kmsg.CreateTopics, "create-topic", `{"name":"new"}`},
		{kmsg.CreatePartitions, "grow-topic", `{"name":"new","confirm":"new","partitions":2}`},
		{kmsg.DeleteTopics, "delete-topic", `{"name":"new","confirm":"new"}`},
		{kmsg.DeleteGroups, "delete-group", `{"name":"g","confirm":"g"}`},
	} {
		lose.Store(int32(c.key))
		if _, got := call(t, s, "api/"+c.action, c.body); !strings.Contains(got, `"result":"unknown"`) {
			t.Errorf("%s with a lost response = %s, want an unknown result", c.action, got)
		}
	}
	post(t, s, "create-topic", `{"name":"t"}`, http.StatusBadRequest, `"result":"not-done"`)
}

func TestAResetWithPartialRightsMovesNothingOrNamesWhatHasMoved(t *testing.T) {
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("allowed", 1), barnabastest.WithTopic("denied", 1),
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("allow.everyone.if.no.acl.found", "true")))
	var ends kadm.Offsets
	for _, topic := range []string{"allowed", "denied"} {
		must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr())
		commit(t, k, "g", topic, 0, 0)
		ends.AddOffset(topic, 0, 1, -1)
	}
	deny(t, k, kadm.NewACLs().Topics("denied").Operations(kadm.OpRead))
	real.Until(t, time.Minute, "the preview names the right", func() bool {
		_, body := call(t, s, "api/reset-plan?kind=kafka&name=g&to=to-latest", "")
		return strings.Contains(body, "needs Read on the topic denied")
	})

	post(t, s, "reset-offsets", `{"name":"g","confirm":"g","kind":"kafka","changes":[{"topic":"allowed","offset":1},{"topic":"denied","offset":1}]}`,
		http.StatusForbidden, `"result":"not-done"`)
	committed, err := groups.FetchCommitted(t.Context(), k, "g")
	must(t, err)
	if got := committed["allowed"][0].At; got != 0 {
		t.Errorf("offset in the allowed topic = %d, want 0", got)
	}

	// A right can still be revoked between the check and the commit.
	err = groups.Commit(t.Context(), k, "g", ends)
	partial, _ := errors.AsType[*operation.PartialError](err)
	if want := "Only the offsets of allowed-0 were reset."; partial == nil || partial.Done != want || !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("error of the commit = %#v, want a denial with %q", err, want)
	}
}

func TestAChangeThatOutlastsItsRequestHasTimedOutWithAnUnknownResult(t *testing.T) {
	err := &failedChange{error: context.DeadlineExceeded}
	p := explain(err)
	if !strings.HasPrefix(p.Message, "Timed out") || resultOf(p, err) != unknownResult {
		t.Errorf("message = %q, result = %s, want a timeout with an unknown result", p.Message, resultOf(p, err))
	}
}
