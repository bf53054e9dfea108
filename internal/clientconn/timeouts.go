package clientconn

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	requestTimeoutKey  = "request.timeout.ms"
	setupTimeoutKey    = "socket.connection.setup.timeout.ms"
	maxSetupTimeoutKey = "socket.connection.setup.timeout.max.ms"

	defaultDialTimeout = 5 * time.Second
	// kgo waits for a response for the request's own timeout, if it has one, plus an overhead.
	minOverhead     = 2 * time.Second
	defaultOverhead = 10 * time.Second
	maxOverhead     = 15 * time.Minute
)

// TimeoutProperties are the names of Java's timeouts that a client applies.
var TimeoutProperties = []string{requestTimeoutKey, setupTimeoutKey, maxSetupTimeoutKey}

// TimeoutPropertyError means that one of TimeoutProperties is invalid.
type TimeoutPropertyError struct{ Name, Value string }

func (e *TimeoutPropertyError) Error() string {
	return fmt.Sprintf("the client property %s takes a number of milliseconds, not %q", e.Name, e.Value)
}

// timeouts are those of Java's client properties. Zero stands for one that is not set.
type timeouts struct{ request, dial time.Duration }

func readTimeouts(props map[string]string) (timeouts, error) {
	values := map[string]time.Duration{}
	for _, key := range TimeoutProperties {
		ms, err := strconv.ParseUint(cmp.Or(strings.TrimSpace(props[key]), "0"), 10, 63)
		if err != nil {
			return timeouts{}, &TimeoutPropertyError{key, props[key]}
		}
		values[key] = time.Duration(min(int64(ms), maxOverhead.Milliseconds())) * time.Millisecond
	}
	// Java's connection timeout grows up to the maximum. kgo has one value, which must allow for the slowest connection.
	return timeouts{request: values[requestTimeoutKey], dial: cmp.Or(values[maxSetupTimeoutKey], values[setupTimeoutKey])}, nil
}

// options never shorten the wait for a response. A short request.timeout.ms is meant for the applications that
// share the file, and would fail an administrative request that is only slow.
func (t timeouts) options() []kgo.Opt {
	overhead := max(t.request, defaultOverhead)
	return []kgo.Opt{
		kgo.RequestTimeoutOverhead(overhead),
		// This leaves time to try another broker after a frozen one, which kgo gives two handshakes.
		kgo.RetryTimeout(2*overhead + defaultDialTimeout),
	}
}

// ConsumerTimeouts are further options for [Connector.Open], with which a consumer leaves a dead
// machine within about request.timeout.ms. A consumer's requests are safe to repeat.
func ConsumerTimeouts(props map[string]string) []kgo.Opt {
	t, _ := readTimeouts(props) // New reports an invalid value
	if t.request == 0 {
		return nil
	}
	// After a fetch has timed out, kgo tries the same machine again, so each attempt gets half of the time.
	return []kgo.Opt{kgo.RequestTimeoutOverhead(max(t.request/2, minOverhead))}
}

// MemberRetries is a further option for a group's member. Dials to a silent broker fail at once, as do those
// that follow a connection timeout. They would use up a heartbeat's retries in two seconds, and the
// member would then join again and repeat its uncommitted records. So only time limits its retries.
func MemberRetries() kgo.Opt { return kgo.RequestRetries(math.MaxInt32) }
