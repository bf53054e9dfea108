package api

import (
	"context"
	"time"
)

// firstMetadata bounds the wait of a request for the first UpdateMetadata after
// startup. Until then the broker list is empty, which clients treat as an error. Kafka
// responds with the empty list.
const firstMetadata = 10 * time.Second

// afterFirstTopics calls serve once the topics are loaded, or when the wait for them has timed out.
func (b *Broker) afterFirstTopics(q *Request, serve func(*Broker, *Request)) {
	if !b.Partitions.WorthWaiting() {
		serve(b, q)
		return
	}
	b.background(q, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, firstMetadata)
		defer cancel()
		b.Partitions.AwaitFirstTopics(ctx)
		serve(b, q)
	})
}
