package api

import (
	"context"
	"time"

	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// minBackupWait lets the controller learn of a deletion whose client does not wait, as with a timeout of 0. It would
// otherwise neither keep the cut that holds purged records, nor tell a restore that a copy may end early.
const minBackupWait = 250 * time.Millisecond

// backUpFirst spends half of a deletion's timeout on the backup at most, unless that is below minBackupWait.
func (b *Broker) backUpFirst(ctx context.Context, timeout time.Duration, topics []string, purge bool) {
	if b.Backup != nil {
		ctx, cancel := context.WithTimeout(ctx, max(timeout/2, minBackupWait))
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
