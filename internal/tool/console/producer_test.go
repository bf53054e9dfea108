package console

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config/delivery"
	"barnabas/internal/tool/cli"
)

func TestTheDefaultTimeoutsYieldToTheSettings(t *testing.T) {
	const longest = math.MaxInt32 * time.Millisecond
	for _, tc := range []struct {
		name, value  string
		timeout      time.Duration
		topicTimeout time.Duration
	}{
		{"retries", "3", 2 * time.Minute, time.Minute},
		{"retries", "0", 2 * time.Minute, time.Minute},
		{"delivery.timeout.ms", "5000", 0, 0},
		{"max.block.ms", "10000", 2 * time.Minute, 10 * time.Second},
		{"retries", "2147483647", longest, longest},
		{"request.timeout.ms", "30000", 124 * time.Second, 124 * time.Second},
		{"retry.backoff.ms", "60000", 246 * time.Second, 246 * time.Second},
	} {
		props := map[string]string{"retries": "3", "request.timeout.ms": "1500", "retry.backoff.ms": "100"}
		props[tc.name] = tc.value

		got := consolePolicy(props, false)
		if got.Timeout != tc.timeout || got.TopicTimeout != tc.topicTimeout {
			t.Errorf("with %s=%s: timeouts = %v and %v, want %v and %v", tc.name, tc.value, got.Timeout, got.TopicTimeout, tc.timeout, tc.topicTimeout)
		}
	}
}

func TestATimeoutWithoutACauseSaysHowToFindIt(t *testing.T) {
	s := &sender{c: &cli.Call{Args: &cli.Args{}, Script: true}, topic: "hooks"}
	err := s.explain(sendResult{lines: numberRange{1, 1}, err: fmt.Errorf("%w for 1m0s", delivery.ErrUnacknowledged)})

	for _, want := range []string{"no record was acknowledged for 1m0s", "barnabas why --topic hooks"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("error = %v, want one with %q", err, want)
		}
	}
}
