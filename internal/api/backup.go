package api

import (
	"context"
	"time"

	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// backUpFirst spends at most half of a deletion's timeout on the backup.
func (b *Broker) backUpFirst(ctx context.Context, timeout time.Duration, topics []string, purge bool) {
	if b.Backup != nil {
		ctx, cancel := context.WithTimeout(ctx, timeout/2)
		defer cancel()
		b.Backup.BeforeDeletion(ctx, topics, purge)
	}
}

func (b *Broker) backUpBeforeDeleteRecords(ctx context.Context, q *Request, in *kmsg.DeleteRecordsRequest) {
	if b.Backup == nil {
		return
	}
	var topics []string
	for _, t := range in.Topics {
		if b.Metadata.Topic(t.Topic) != nil && b.allowsQuietly(q, acl.Delete, acl.Topic, t.Topic) {
			topics = append(topics, t.Topic)
		}
	}
	b.backUpFirst(ctx, timeoutOf(in.TimeoutMillis), topics, true)
}
