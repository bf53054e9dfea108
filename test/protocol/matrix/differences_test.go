package matrix

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const partSeparator = " | "

// The parts of an outcome.
const (
	inResponse = iota
	inDescription
	inSettled
)

// difference is a deliberate one. Those that a client can meet are also in docs/reference/differences.md.
type difference struct {
	reason string
	// These regular expressions must match the case's name and the two outcomes.
	cases, ours, kafka string
	// parts are those that may differ.
	parts []int
}

var differences = []*difference{
	{
		reason: "A downgrade always rebalances. Kafka keeps the coordinator's assignment, which may not be copartitioned.",
		cases:  `/ (a:eager:static starts|a restarts as eager on left) /`,
		ours:   `\| classic PreparingRebalance .*\| classic Stable range a:3,static b:3`,
		kafka:  `\| classic Stable range .*\| same$`,
		parts:  []int{inDescription, inSettled},
	},
	{
		reason: "Until its rebalance ends, a downgraded group describes what its members were assigned. Kafka shows their targets.",
		cases:  `^last consumer (waiting|revoking) / (remove a|a restarts as eager on right)`,
		ours:   `\| classic PreparingRebalance`,
		kafka:  `\| classic PreparingRebalance`,
		parts:  []int{inDescription},
	},
	{
		reason: "An upgrade during a rebalance assigns all partitions. Kafka leaves those of a member that left unassigned.",
		cases:  `^classic static preparing / (a:consumer:static starts|a restarts as consumer on left) /`,
		ours:   `^holds 6 \| consumer Stable a:6/6,static \|`,
		kafka:  `^holds 3 \| consumer Stable a:3/3,static \|`,
		parts:  []int{inResponse, inDescription},
	},
	{
		reason: "Classic members take over from one that left. In Kafka they wait for the heartbeat of a KIP-848 member.",
		cases:  `^last consumer assigning / a (stops|restarts as cooperative)`,
		ours:   `a:2/3,static,away b:3/3,classic,static$`,
		kafka:  `\| same$`,
		parts:  []int{inSettled},
	},
	{
		reason: "A static member may rejoin with its own id, after it was fenced or lost a response. Kafka's error ends the client.",
		cases:  `/ the member joins,`,
		ours:   `^holds`,
		kafka:  `^UNRELEASED_INSTANCE_ID`,
		parts:  []int{inResponse, inDescription, inSettled},
	},
	{
		reason: "Every new member begins an epoch. Kafka skips that for one without topics, and can then assign nothing to anyone.",
		cases:  `/ a (stranger|successor) joins, no topics /`,
		ours:   `^holds 0 \| consumer Reconciling .*\| consumer Stable`,
		parts:  []int{inDescription, inSettled},
	},
	{
		reason: "The response after a lost one repeats a streams member's tasks. In Kafka the member never learns of them.",
		cases:  `^streams missed (a revocation|an epoch) / the member at its epoch`,
		ours:   `^holds`,
		kafka:  `^holds`,
		parts:  []int{inResponse},
	},
	{
		reason: "For the same reason, a revocation ends although its response was lost.",
		cases:  `^streams missed a revocation /`,
		ours:   `\| streams Stable [^|]*$`,
		kafka:  `\| (same|streams Reconciling [^|]*)$`,
		parts:  []int{inSettled},
	},
	{
		reason: "An endpoint does not affect the assignment, so a new one begins no epoch.",
		cases:  `/ the member at its epoch, an endpoint /`,
		ours:   `\| streams Stable .*,endpoint.*\| same$`,
		kafka:  `\| streams Reconciling .*\| streams Stable`,
		parts:  []int{inDescription, inSettled},
	},
	{
		reason: "The assignors choose different tasks, so another member waits for the one that is away.",
		cases:  `^streams away while revoking / a stranger joins`,
		ours:   `a:3/2,static,away b:2/2 n:1/2$`,
		kafka:  `a:3/2,static,away b:1/2 n:2/2$`,
		parts:  []int{inResponse, inDescription, inSettled},
	},
	{
		reason: "The assignor first keeps standbys where their state is, which can leave their numbers uneven.",
		cases:  `^streams with standbys / a stranger`,
		ours:   `streams Stable a:2\+3/2\+3,static b:2\+2/2\+2 n:2\+1/2\+1$`,
		parts:  []int{inResponse, inDescription, inSettled},
	},
	{
		reason: "An administrator can remove the member of a streams group.",
		cases:  `^streams alone / remove a`,
		ours:   `^ok ok.*\| streams Empty`,
		parts:  []int{inResponse, inDescription},
	},
	{
		reason: "AlterShareGroupOffsets creates its group even if no topic exists, as Kafka's does if no partition exists.",
		cases:  `^missing / AlterShareGroupOffsets (of|beyond) absent`,
		ours:   `\| share Empty \|`,
		parts:  []int{inDescription},
	},
	{
		reason: "A fetch for one record locks only one in version 1, whose clients have no other way to take one job at a time.",
		cases:  `/ ShareFetch from \w+ at session epoch 0 / v1`,
		ours:   `^ok \d:\d \|`,
		kafka:  `^ok \d:\d \d:\d`,
		parts:  []int{inResponse},
	},
	{
		reason: "A removed member of a full share group is told to rejoin. It gets Kafka's error then, if the group is still full.",
		cases:  `^share full / a stranger`,
		ours:   `^UNKNOWN_MEMBER_ID`,
		kafka:  `^GROUP_MAX_SIZE_REACHED`,
		parts:  []int{inResponse},
	},
	{
		reason: "Kafka fails internally at an endpoint while topics are missing.",
		cases:  `^streams not ready / .*an endpoint`,
		ours:   `^holds 0, status 1 \| streams NotReady`,
		kafka:  `^UNKNOWN_SERVER_ERROR`,
		parts:  []int{inResponse, inDescription},
	},
	{
		reason: "Kafka fails internally at an epoch without a member id, which no client sends.",
		cases:  `/ OffsetFetch from no id at the epoch`,
		ours:   `^UNKNOWN_MEMBER_ID`,
		kafka:  `^UNKNOWN_SERVER_ERROR`,
		parts:  []int{inResponse},
	},
	{
		reason: "No client acknowledges records that it was not given. Neither error is retriable, and no record changes its state.",
		cases:  `^half acquired / |(releases too many|accepts undelivered records) /`,
		ours:   `^ok,INVALID_(REQUEST|RECORD_STATE); available (2:1 3:1 |0:2 1:2 2:2 3:2 )?4:1`,
		kafka:  `^(ok,INVALID_(REQUEST|RECORD_STATE)|UNKNOWN_SERVER_ERROR);`,
		parts:  []int{inResponse},
	},
	{
		reason: "The request has two faults, and each broker names another. The client ends on both.",
		cases:  `an invalid regex|^last two consumers / n:cooperative starts|^streams .* joins, no topics`,
		ours:   `^(INVALID_REGULAR_EXPRESSION|INCONSISTENT_GROUP_PROTOCOL|STREAMS_INVALID_TOPOLOGY)`,
		kafka:  `^(UNRELEASED_INSTANCE_ID|FENCED_MEMBER_EPOCH|GROUP_MAX_SIZE_REACHED|GROUP_ID_NOT_FOUND|INVALID_REQUEST)`,
		parts:  []int{inResponse},
	},
}

func (d *difference) explains(name, ours, kafka string, part int) bool {
	matches := func(expression, text string) bool { return regexp.MustCompile(expression).MatchString(text) }
	return slices.Contains(d.parts, part) && matches(d.cases, name) && matches(d.ours, ours) && matches(d.kafka, kafka)
}

// compare expects a reason for each part in which two outcomes differ, and notes it in used.
func compare(t *testing.T, name, ours, kafka string, used map[*difference]bool) {
	kafkaParts := strings.Split(kafka, partSeparator)
	for part, text := range strings.Split(ours, partSeparator) {
		if text == kafkaParts[part] {
			continue
		}
		i := slices.IndexFunc(differences, func(d *difference) bool { return d.explains(name, ours, kafka, part) })
		if i < 0 {
			t.Errorf("%s\nBarnabas: %s\nKafka:    %s", name, ours, kafka)
			return
		}
		used[differences[i]] = true
	}
}
