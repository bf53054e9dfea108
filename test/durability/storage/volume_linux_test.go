//go:build interop

package storage

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

func TestALeaderWhoseVolumeFailedAndWasRemountedLosesNothing(t *testing.T) {
	t.Parallel()
	d := newDisk(t, 128)
	keeper := real.StartKeeperAt(t, "127.0.0.1", real.FreePort(t), func(cmd *exec.Cmd) *exec.Cmd { return cmd })
	common := []string{"zookeeper.connect=" + keeper.Addr, "zookeeper.session.timeout.ms=4000", "replica.high.watermark.checkpoint.interval.ms=3600000"}
	leader := real.Barnabas(t, 1, append(common, "log.dirs="+filepath.Join(d.mount, "log"))...)
	follower := real.Barnabas(t, 2, common...)
	seeds := []string{leader.Addr, follower.Addr}
	admin := load.NewAdmin(t, seeds)
	load.CreateTopic(t, admin, "t", 1, []int32{1, 2}, nil)
	load.UntilInSync(t, admin, "t", 1, 2)
	real.Run(t, time.Minute, exec.Command("sync", "-f", d.mount))
	l := load.StartSome(t, "t", 1, seeds, 2000)
	real.Until(t, time.Minute, "all records are acknowledged", func() bool { return l.Acked() == 2000 })
	follower.Stop()
	load.UntilEach(t, admin, 0, "t", 1, "the leader alone is in sync", func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 1 })

	d.shutDown()
	leader.Kill()
	d.losePower(d.image)
	leader.Restart(t)
	follower.Restart(t)
	load.UntilInSync(t, admin, "t", 1, 2)
	l.Finish()
}

func TestRetentionKeepsADiskFromFillingWhileZooKeeperIsDown(t *testing.T) {
	t.Parallel()
	d := newDisk(t, 400)
	keeper := real.StartKeeperAt(t, "127.0.0.1", real.FreePort(t), func(cmd *exec.Cmd) *exec.Cmd { return cmd })
	b := real.Barnabas(t, 1, "zookeeper.connect="+keeper.Addr, "log.dirs="+filepath.Join(d.mount, "log"), "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0")
	admin := load.NewAdmin(t, []string{b.Addr})
	load.CreateTopic(t, admin, "t", 1, []int32{1}, map[string]*string{"retention.bytes": new("2000000"), "segment.bytes": new("4000000")})
	load.UntilInSync(t, admin, "t", 1, 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.DefaultProduceTopic("t"), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	value := make([]byte, 990_000)
	for i := range 600 {
		if err := client.ProduceSync(ctx, kgo.SliceRecord(value)).FirstErr(); err != nil {
			t.Fatalf("after %d MB: %v", i, err)
		}
		if i == 0 {
			keeper.Kill()
		}
	}
	if !strings.Contains(b.Output(), "applying the last confirmed retention") {
		t.Error("there was no warning")
	}
}
