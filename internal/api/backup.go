package api

import (
	"context"
	"time"

	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// BadTopicName returns why no topic can have a name, or "".
func BadTopicName(name string) string { return badTopicName(name) }

// backUpFirst spends at most half of a deletion's timeout on the backup.
func (b *Broker) backUpFirst(ctx context.Context, timeout time.Duration, topics []string) {
	if b.BeforeDeletion != nil {
		ctx, cancel := context.WithTimeout(ctx, timeout/2)
		defer cancel()
		b.BeforeDeletion(ctx, topics)
	}
}

func (b *Broker) backUpBeforeDeleteRecords(ctx context.Context, q *Request, in *kmsg.DeleteRecordsRequest) {
	if b.BeforeDeletion == nil {
		return
	}
	var topics []string
	for _, t := range in.Topics {
		if b.Metadata.Topic(t.Topic) != nil && b.allowsQuietly(q, acl.Delete, acl.Topic, t.Topic) {
			topics = append(topics, t.Topic)
		}
	}
	b.backUpFirst(ctx, timeoutOf(in.TimeoutMillis), topics)
}
