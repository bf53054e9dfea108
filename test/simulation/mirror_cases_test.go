package simulation

import (
	"context"
	"fmt"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/mirror"
	"barnabas/internal/protocol/command"
)

// A stop would be for good if retention removed the last common batch meanwhile.
func TestALinkWaitsWhileTheHighWatermarkOfItsSourceIsBehind(t *testing.T) {
	for _, behind := range []int64{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(context.Background())
			rng := newRandom(1)
			primary, standby := newSite(ctx, rng.fork(), &history{}, 9192, nil), newSite(ctx, rng.fork(), &history{}, 9292, nil)
			for _, s := range []site{primary, standby} {
				defer s.w.running.Wait()
				defer s.close()
			}
			defer cancel()
			link := mirror.Request{Link: mirror.Link{Source: standby.reach(primary), Topics: strings.Join(mirroredTopics, "|")}}
			if !primary.eventually(primary.healthy) || !primary.eventually(primary.createTopics) ||
				!standby.eventually(standby.healthy) || !standby.command(mirror.CreateCommand, link, mirror.Mirroring) {
				t.Fatal(primary.w.history.violations, standby.w.history.violations)
			}
			w := primary.w
			p, replicas := w.replicasOf(eventsTopic)
			primary.write(p, 5, time.Second)
			committed := primary.fetch(p.partitionID, 0, readUncommitted).HighWatermark - behind
			w.shutDown(replicas[1:]...)
			last := replicas[0]
			w.shutDown(last)
			w.mu.Lock()
			last.overwriteLocked(path.Join(last.dirs[0], "replication-offset-checkpoint"), fmt.Sprintf("0\n1\n%s %d %d\n", p.Topic, p.Partition, committed))
			w.mu.Unlock()
			w.startUp(last)
			waited := 0 // seconds; in between, the problem may be a broker that is down
			for range 40 {
				wait(ctx, time.Second)
				var links []mirror.LinkStatus
				w.must(command.Call(ctx, standby.toController, mirror.StatusCommand, mirror.Request{Link: mirror.Link{Name: "link"}}, &links))
				if status := fmt.Sprintf("%+v", links); strings.Contains(status, "Stopped:true") {
					t.Fatalf("%d records behind: %s", behind, status)
				} else if strings.Contains(status, fmt.Sprint("high watermark is ", committed)) {
					waited++
				}
			}
			if waited < 10 {
				t.Errorf("%d records behind: the link reported the high watermark for %d s", behind, waited)
			}
			w.startUp(replicas[1:]...)
			if !primary.eventually(primary.healthy) || !standby.command(mirror.PromoteCommand, mirror.Request{Quiet: time.Second}, mirror.Finished) {
				t.Error(primary.w.history.violations, standby.w.history.violations)
			}
		})
	}
}
