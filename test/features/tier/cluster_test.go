//go:build interop

package tier

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/tier"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

func smallSegments() map[string]*string {
	return map[string]*string{"remote.storage.enable": new("true"), "retention.ms": new("-1"),
		"local.retention.ms": new("1000"), "segment.ms": new("1000"), "min.insync.replicas": new("2")}
}

func TestNothingIsLostWhenLeadersAndTheStoreFail(t *testing.T) {
	s3, keeper := real.StartS3(t), real.StartKeeper(t)
	var brokers []broker
	var seeds []string
	for id := 1; id <= 3; id++ {
		b := start(t, id, append(s3.Properties("rsm.config."), "zookeeper.connect="+keeper.Addr,
			"zookeeper.session.timeout.ms=6000", "remote.log.delete.grace.ms=2000")...)
		brokers, seeds = append(brokers, b), append(seeds, b.Addr)
	}
	admin := load.NewAdmin(t, seeds)
	load.CreateTopic(t, admin, "events", 2, []int32{1, 2, 3}, smallSegments())
	writer := load.Start(t, "events", 2, seeds)
	untilMoreIsRemote := func() {
		from := max(brokers[0].firstSegment("events-0"), 0)
		for _, b := range brokers {
			real.Until(t, 2*time.Minute, "local segments are deleted", func() bool { return b.firstSegment("events-0") > from })
		}
	}
	killLeader := func() broker {
		var leader int32
		real.Until(t, time.Minute, "there is a leader", func() bool {
			leader = load.Describe(t, admin, "events")[0].Leader
			return leader > 0
		})
		brokers[leader-1].Kill()
		writer.More(1000)
		return brokers[leader-1]
	}

	untilMoreIsRemote()
	load.UntilInSync(t, admin, "events", 2, 3)
	replaced := killLeader()
	must(t, os.RemoveAll(replaced.Dir))
	replaced.Restart(t)
	untilMoreIsRemote()
	load.UntilInSync(t, admin, "events", 2, 3)

	s3.Kill()
	real.Until(t, time.Minute, "the metric shows it", func() bool { return replaced.metric(t, "barnabas_tier_problems") > 0 })
	replaced.untilStatus(t, "tiered storage on broker")
	killLeader().Restart(t)
	s3.Start()
	untilMoreIsRemote()
	writer.Finish()

	_, err := admin.DeleteTopic(t.Context(), "events")
	must(t, err)
	store := s3.Store(tier.Prefix)
	real.Until(t, 2*time.Minute, "only the mark and the heartbeat are left", func() bool {
		for object, err := range store.List(t.Context(), "") {
			if err != nil || (object.Key != "cluster" && object.Key != tier.HeartbeatKey) {
				return false
			}
		}
		return true
	})
}

// files describes the objects in a directory, except for the heartbeat.
func files(t *testing.T, dir string) (all string) {
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == ".work" {
			return fs.SkipDir
		}
		if err == nil && !d.IsDir() && d.Name() != tier.HeartbeatKey {
			data, _ := os.ReadFile(path)
			all += fmt.Sprintf("%s %q\n", path, data)
		}
		return err
	}))
	return all
}

func TestADirectoryServesOnlyTheBrokersThatSeeTheirMark(t *testing.T) {
	shared, unshared := t.TempDir(), t.TempDir()
	first := start(t, 1, "rsm.config.storage.root="+shared, real.PatientPeers)
	join := []string{"zookeeper.connect=" + first.Keeper, real.PatientPeers, "rsm.config.storage.root=" + unshared}
	rejects := func(b broker, reason string) {
		t.Helper()
		out, err := b.run(t, "topics --create --topic rejected --config remote.storage.enable=true")
		if err == nil || !strings.Contains(out, reason) {
			t.Fatalf("creating a tiered topic = %v, %q; want a failure that says %q", err, out, reason)
		}
	}
	without := real.Barnabas(t, 2, join...)
	admin := load.NewAdmin(t, []string{first.Addr})
	real.Until(t, time.Minute, "broker 2 is known", func() bool {
		out, _ := first.run(t, "status")
		return strings.Contains(out, without.Addr)
	})
	rejects(first, "which brokers [2] lack")
	without.Stop()

	second := start(t, 3, join...)
	load.CreateTopic(t, admin, "events", 1, []int32{1, 3}, smallSegments())
	writer := load.StartSome(t, "events", 1, []string{first.Addr}, 100)
	real.Until(t, time.Minute, "all is remote", func() bool { return first.firstSegment("events-0") == 100 })
	writer.Finish()
	real.Until(t, time.Minute, "the follower has refused", func() bool { return second.metric(t, "barnabas_tier_problems") == 2 })
	first.untilStatus(t, "not marked")
	if second.firstSegment("events-0") != 0 || files(t, unshared) != "" {
		t.Error("the broker without the mark has deleted or uploaded something")
	}

	before := files(t, shared)
	stranger := start(t, 1, "rsm.config.storage.root="+shared, "remote.log.delete.grace.ms=0")
	rejects(stranger, "belongs to another cluster")
	stranger.untilStatus(t, "belongs to another cluster")
	if files(t, shared) != before {
		t.Error("another cluster has changed the store")
	}

	must(t, os.Remove(unshared))
	must(t, os.Symlink(shared, unshared))
	real.Until(t, time.Minute, "the follower deletes too", func() bool { return second.firstSegment("events-0") == 100 })
}

func TestNoChangeLeavesATopicWithAnInvalidConfig(t *testing.T) {
	t.Parallel()
	b := start(t, 1, "rsm.config.storage.root="+t.TempDir())
	b.mustRun(t, "topics --create --topic cold --config remote.storage.enable=true")
	const compact = "configs --alter --entity-type brokers --entity-default --add-config log.cleanup.policy=compact"
	if out, err := b.run(t, compact); err == nil || !strings.Contains(out, "cold cannot be compacted") {
		t.Fatalf("a tiered topic has inherited compaction: %v: %s", err, out)
	}
	const change = "configs --alter --topic cold --add-config "
	b.mustRun(t, change+"cleanup.policy=delete")
	b.mustRun(t, compact)

	b.mustRun(t, change+"remote.storage.enable=false,remote.log.delete.on.disable=true")
	b.Stop()
	b.Override("remote.log.storage.system.enable=false")
	b.Restart(t)
	b.mustRun(t, change+"retention.ms=1000")
}
