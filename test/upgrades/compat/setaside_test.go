//go:build interop

package compat

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The first release writes no set-aside files.
func TestReleasedSetAsideFilesCanBeRestored(t *testing.T) {
	eachSince(t, real.Release0_2, releasedSetAsideFilesCanBeRestored)
}

func releasedSetAsideFilesCanBeRestored(t *testing.T, r release) {
	controller := real.BarnabasFrom(t, r.binary, 1, small...)
	start := func(id int) *real.BarnabasBroker {
		return real.BarnabasFrom(t, r.binary, id, "zookeeper.connect="+controller.Keeper, "controlled.shutdown.retry.backoff.ms=100")
	}
	ahead, behind := start(2), start(3)
	admin := load.NewAdmin(t, []string{controller.Addr})
	until := func(leader int32, inSync int) {
		load.UntilEach(t, admin, 0, "orders", 1, fmt.Sprintf("leader %d with %d in sync", leader, inSync), func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader == leader && len(p.ISR) == inSync
		})
	}
	load.CreateTopic(t, admin, "orders", 1, []int32{2, 3}, map[string]*string{"unclean.leader.election.enable": new("true")})
	until(2, 2)
	behind.Stop()
	until(2, 1)
	client, want := connect(t, controller.Addr, kgo.DefaultProduceTopic("orders")), ""
	for i := range 10 {
		must(t, client.ProduceSync(deadline(t), kgo.StringRecord(fmt.Sprint("order ", i))).FirstErr())
		want += fmt.Sprintln("order", i)
	}
	ahead.Stop()
	behind.Restart(t)
	until(3, 1)
	ahead.Restart(t)
	until(3, 2)
	files, err := filepath.Glob(filepath.Join(ahead.Dir, "set-aside.orders-0.*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("set-aside files: %v, %v", files, err)
	}
	dump := "dump-log --print-data-log --files " + strings.Join(files, ",")
	dumped := run(t, r.binary, controller, dump)

	ahead.Stop()
	until(3, 1)
	behind.Stop()
	controller.Stop()
	controller.RestartAs(t, real.Binary(t))
	behind.RestartAs(t, real.Binary(t))
	ahead.RestartAs(t, real.Binary(t))
	until(3, 2)
	if got := run(t, real.Binary(t), controller, dump); got != dumped {
		t.Errorf("dump-log printed:\n%s\nwant:\n%s", got, dumped)
	}
	run(t, real.Binary(t), controller, "restore-records {broker} --topic orders --files "+strings.Join(files, " "))
	if got := run(t, real.Binary(t), controller, consume+"--topic orders --max-messages 10"); got != want {
		t.Errorf("restored:\n%s\nwant:\n%s", got, want)
	}
}
