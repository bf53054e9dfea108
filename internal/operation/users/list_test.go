package users

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAllUsersAreReadOnceAndPastAFailingBroker(t *testing.T) {
	direct := connect(t)
	create(t, direct, Caller{}, NewUser{Name: "app", Rights: Rights{Consume: []string{"logs"}}})
	address := direct.OptValue(kgo.SeedBrokers).([]string)[0]

	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return io.EOF
	}
	outlastHedge := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		<-ctx.Done()
		return nil
	}
	for name, c := range map[string]struct {
		atFirstRequest, atFirstRead func(context.Context) error
		wantReads                   int32
	}{
		"slow":              {atFirstRead: outlastHedge, wantReads: 1},
		"hung":              {atFirstRequest: hang, wantReads: 1},
		"crashed meanwhile": {atFirstRead: func(context.Context) error { return io.EOF }, wantReads: 2},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()

			var requests, reads atomic.Int32
			faults := raw.Intercept(func(key kmsg.Key, frame []byte) error {
				if requests.Add(1) == 1 && c.atFirstRequest != nil {
					return c.atFirstRequest(ctx)
				}
				if readsAllUsers(key, frame) && reads.Add(1) == 1 && c.atFirstRead != nil {
					return c.atFirstRead(ctx)
				}
				return nil
			})

			// The client takes each seed for a broker of its own.
			client, err := kgo.NewClient(kgo.SeedBrokers(address, address), faults)
			check(t, err)
			t.Cleanup(client.Close)

			listed, err := List(ctx, client)
			if err != nil || len(listed) == 0 || listed[0].Name != "app" {
				t.Errorf("users = %v, %v; want app first", listed, err)
			}
			if access, err := Access(ctx, client); err != nil || len(access["app"]) == 0 {
				t.Errorf("ACLs = %v, %v; want those of app", access, err)
			}
			if got := reads.Load(); got != c.wantReads {
				t.Errorf("reads of all users = %d, want %d", got, c.wantReads)
			}
		})
	}
}

func readsAllUsers(key kmsg.Key, frame []byte) bool {
	return key == kmsg.DescribeUserSCRAMCredentials && !bytes.Contains(frame, []byte(probeUser))
}
