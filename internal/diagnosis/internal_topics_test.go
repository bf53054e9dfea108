package diagnosis

import (
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
)

func TestOnlyHarmfulCleanupOfAnInternalTopicIsAProblem(t *testing.T) {
	var (
		compacted = &config.Topic{Compact: true, RetentionMs: 1, RetentionBytes: 1}
		byTime    = &config.Topic{Delete: true, RetentionMs: 1, RetentionBytes: -1}
		bySize    = &config.Topic{Delete: true, RetentionMs: -1, RetentionBytes: 1}
		both      = &config.Topic{Compact: true, Delete: true, RetentionMs: 1, RetentionBytes: -1}
		unlimited = &config.Topic{Delete: true, RetentionMs: -1, RetentionBytes: -1}
	)
	for _, c := range []struct {
		topic  string
		config *config.Topic
		want   string // a part of the cause, or "" for no problem
	}{
		{topicname.Offsets, compacted, ""},
		{topicname.Offsets, byTime, "can delete committed offsets"},
		{topicname.Offsets, bySize, "retention applies"},
		{topicname.Offsets, both, "retention applies"},
		{topicname.Offsets, unlimited, "grows without limit"},
		{topicname.Offsets, byTime.SuspendCleanup("unreadable"), ""},
		{topicname.Transactions, compacted, ""},
		{topicname.Transactions, byTime, "can delete the states of transactions"},
		{topicname.Transactions, unlimited, "grows without limit"},
		{topicname.ShareState, unlimited, ""},
		{topicname.ShareState, byTime, "retention applies"},
		{topicname.ShareState, compacted, "is compacted"},
		{wire.SchemasTopic, compacted, ""},
		{wire.SchemasTopic, unlimited, ""},
		{wire.SchemasTopic, both, "can delete schemas"},
	} {
		got := ""
		for _, p := range internalTopicProblems(c.topic, c.config) {
			got += p.Cause
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s with %+v: cause = %q, want %q", c.topic, *c.config, got, c.want)
		}
	}
}
