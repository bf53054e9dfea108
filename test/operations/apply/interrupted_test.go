//go:build interop

package apply

import (
	"context"
	"strings"
	"testing"

	"barnabas/internal/declare"
	"barnabas/internal/declare/spec"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// failingOnce fails the next request for all topics after err is set. Each plan begins with one.
type failingOnce struct {
	kmsg.Requestor
	err error
}

func (f *failingOnce) Request(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
	metadata, isMetadata := r.(*kmsg.MetadataRequest)
	if err := f.err; err != nil && isMetadata && metadata.Topics == nil {
		f.err = nil
		return nil, err
	}
	return f.Requestor.Request(ctx, r)
}

func TestARunNamesWhatStaysOnADroppedPrefixHoweverItEnds(t *testing.T) {
	t.Parallel()
	for name, failure := range map[string]error{"not failed": nil, "canceled": context.Canceled, "retried": kerr.RequestTimedOut} {
		t.Run(name, func(t *testing.T) {
			c := fixture.Single(t, withACLs...)
			c.Run("apply " + file(t, "teams: [{name: shop, prefixes: [shop., old.]}]"))
			c.Run("acls add --allow-principal User:former --operation Write --topic old. --resource-pattern-type prefixed")
			c.Await("acls list", "User:former")
			next, err := spec.Load(spec.Sources{Paths: []string{file(t, "teams: [{name: shop}]")}})
			fixture.Check(t, err)

			kafka := &failingOnce{Requestor: c.Client()}
			cluster := declare.Cluster{
				Kafka:               kafka,
				HidesTopics:         func(context.Context) (bool, error) { return false, nil },
				BrokersWithoutTeams: func(context.Context) ([]int32, error) { return nil, nil },
			}
			plan, err := declare.Apply(t.Context(), cluster, next, declare.Options{
				Done:     func(declare.Step) { kafka.err = failure },
				Retrying: func(error) {},
			})

			if (err != nil) != (name == "canceled") {
				t.Errorf("error = %v, want one only from a canceled run", err)
			}
			if plan == nil || !strings.Contains(strings.Join(plan.Notes, "\n"), "User:former") {
				t.Errorf("plan = %+v, want a note on the ACL of User:former", plan)
			}
		})
	}
}
