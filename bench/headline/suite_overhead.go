//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const withACLs = "Barnabas, ACLs and quotas"

// overheadSuite measures what a feature adds to the CPU of a small request. Each
// system's helper is a broker without the feature.
var overheadSuite = suite{
	startup: 3 * time.Second,
	systems: func(r *runner) []*system {
		restricted := r.kafkaSystem(barnabas, brokerOptions{properties: []string{
			"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true"}})
		restricted.name, restricted.prepare = withACLs, restrict
		systems := []*system{restricted, r.barnabasWithMetrics()}
		for _, s := range systems {
			s.helpers = r.kafkaSystem(barnabas, brokerOptions{}).brokers
			// Sharing the client's core or not changes the cost more than either feature does.
			for _, p := range []*process{s.brokers[0], s.helpers[0]} {
				p.args = append([]string{"taskset", "-c", "0"}, p.args...)
			}
		}
		return systems
	},
	workloads: []workload{
		{name: "overhead-produce", budget: 10 * time.Second, rounds: 5, round: overheadOf(func(ctx context.Context, t *topic, _ *fetcher) error {
			return t.admin.ProduceSync(ctx, &kgo.Record{Value: event(0)[:100]}).FirstErr()
		})},
		{name: "overhead-fetch", budget: 10 * time.Second, rounds: 5, round: overheadOf(func(_ context.Context, _ *topic, f *fetcher) error {
			_, err := f.fetch(0, 2*recordSize)
			return err
		})},
	},
}

// overheadOf alternates every 50 requests, which exposes both brokers to the same noise.
func overheadOf(request func(context.Context, *topic, *fetcher) error) round {
	return func(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
		var topics [2]*topic
		var fetchers [2]*fetcher
		for i, s := range []*system{s, {brokers: s.helpers}} {
			if topics[i], err = createTopic(ctx, s, 1); err != nil {
				return nil, err
			}
			defer closeInto(ctx, &err, topics[i])
			if fetchers[i], err = topics[i].fetcher(false); err != nil {
				return nil, err
			}
			defer fetchers[i].Close()
		}
		const turn = 50
		with, without := s.brokers[0].cpu(), s.helpers[0].cpu()
		_, err = repeat(d, func() (n int, err error) {
			for ; n < 2*turn && err == nil; n++ {
				err = request(ctx, topics[n/turn], fetchers[n/turn])
			}
			return n, err
		})
		with, without = s.brokers[0].cpu()-with, s.helpers[0].cpu()-without
		return sample{overhead: 100 * (with.Seconds()/without.Seconds() - 1)}, err
	}
}

// restrict sets quotas that are never reached, and 10,000 literal and prefixed ACLs
// on the names that newName returns.
func restrict(ctx context.Context, s *system) error {
	c := newClient(s.addr(), kgo.RequestTimeoutOverhead(time.Minute))
	defer c.Close()
	quotas, err := (&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}, {Type: "client-id"}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e9}, {Key: "consumer_byte_rate", Value: 1e9}, {Key: "request_percentage", Value: 1000}},
	}}}).RequestWith(ctx, c)
	if err != nil {
		return err
	}
	var request kmsg.CreateACLsRequest
	for i := range 5000 {
		for _, pattern := range []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed} {
			request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprint("bench", i), ResourcePatternType: pattern,
				Principal: "User:ANONYMOUS", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
			})
		}
	}
	acls, err := request.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	code := quotas.Entries[0].ErrorCode
	for _, result := range acls.Results {
		code = cmp.Or(code, result.ErrorCode)
	}
	return kerr.ErrorForCode(code)
}
