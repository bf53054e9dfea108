package kafka4

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The requests only validate, so that no broker has to open 10,000 logs.
func TestARequestAddsAtMostTenThousandPartitions(t *testing.T) {
	t.Parallel()
	const most = wire.MaxPartitionsPerRequest
	raw.CurrentCase(t, func(t *testing.T, addr string) {
		check := func(what string, code int16, message *string, want string) {
			t.Helper()
			err := wire.ResponseError(code, message)
			isRejected := wire.Code(code) == wire.PolicyViolation && strings.Contains(fmt.Sprint(err), want)
			if want == "" && err != nil || want != "" && !isRejected {
				t.Errorf("error of %s = %v, want %q", what, err, want)
			}
		}

		// Kafka also counts each new topic as a partition.
		const tooMany = "Excessively large number of partitions per request."
		for counts, want := range map[[2]int32]string{{most - 3, 1}: "", {most, 1}: tooMany, {most, -1}: tooMany, {1, 100_000}: tooMany} {
			create := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000, ValidateOnly: true, Topics: []kmsg.CreateTopicsRequestTopic{
				{Topic: "a", NumPartitions: counts[0], ReplicationFactor: 1}, {Topic: "b", NumPartitions: counts[1], ReplicationFactor: 1},
			}}
			for _, result := range raw.Ask[*kmsg.CreateTopicsResponse](t, addr, create).Topics {
				check(fmt.Sprint("creating ", result.Topic, " among ", counts), result.ErrorCode, result.ErrorMessage, want)
			}
		}

		raw.CreateTopic(t, addr, "c", 2)
		raw.CreateTopic(t, addr, "d", 2)
		for added, want := range map[int32]string{most: "", most + 1: "Excessively large number of additional partitions per request."} {
			grow := &kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: 60_000, ValidateOnly: true, Topics: []kmsg.CreatePartitionsRequestTopic{
				{Topic: "c", Count: 2 + added - 1}, {Topic: "d", Count: 2 + 1},
			}}
			for _, result := range raw.Ask[*kmsg.CreatePartitionsResponse](t, addr, grow).Topics {
				check(fmt.Sprint("growing ", result.Topic, " among ", added), result.ErrorCode, result.ErrorMessage, want)
			}
		}
	})
}
