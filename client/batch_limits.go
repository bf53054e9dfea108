package client

import (
	"context"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// batchLimits lets a transactional producer send a record that exceeds
// batch.size. The second client of oversized would fence the first, so batches
// may grow to each topic's max.message.bytes instead.
type batchLimits struct {
	configured int32
	byTopic    sync.Map // string to int32
}

// of is called by kgo when it first produces to a partition.
func (l *batchLimits) of(topic string) int32 {
	if limit, ok := l.byTopic.Load(topic); ok {
		return limit.(int32)
	}
	return l.configured
}

// load reads a topic's limit. If that fails or is denied, batch.size applies.
func (l *batchLimits) load(ctx context.Context, kafka *kgo.Client, topic string) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"max.message.bytes"}}}
	resp, err := req.RequestWith(ctx, kafka)
	if err != nil || len(resp.Resources) != 1 || len(resp.Resources[0].Configs) != 1 || resp.Resources[0].Configs[0].Value == nil {
		return
	}
	if limit, err := strconv.Atoi(*resp.Resources[0].Configs[0].Value); err == nil {
		l.byTopic.Store(topic, max(l.configured, int32(min(limit, maxRecordBytes))))
	}
}
