package limits

import (
	"io/fs"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/broker"
	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/test/raw"
	"barnabas/test/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// freezingFS blocks writes to segments while it is frozen.
type freezingFS struct {
	vfs.FS
	frozen  atomic.Bool
	thawed  chan struct{}
	blocked atomic.Int64 // each would occupy a thread
}

type freezingFile struct {
	vfs.File
	fs *freezingFS
}

func (f *freezingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag, perm)
	if err == nil && strings.HasSuffix(name, ".log") {
		file = freezingFile{file, f}
	}
	return file, err
}

func (f freezingFile) WriteAt(p []byte, off int64) (int, error) {
	if f.fs.frozen.Load() {
		f.fs.blocked.Add(1)
		<-f.fs.thawed
	}
	return f.File.WriteAt(p, off)
}

func startFreezable(t *testing.T) (b *broker.Broker, disk *freezingFS, thaw func()) {
	c, err := config.NewBroker(map[string]string{"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0",
		"keeper.dir": t.TempDir(), "keeper.listen": "", "offsets.topic.num.partitions": "1"})
	check(t, err)
	disk = &freezingFS{FS: vfs.OS, thawed: make(chan struct{})}
	b, err = broker.Start(t.Context(), broker.Options{Config: c, FS: disk, Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))})
	check(t, err)
	thaw = sync.OnceFunc(func() { close(disk.thawed) })
	t.Cleanup(func() {
		thaw()
		check(t, b.Stop())
	})
	return b, disk, thaw
}

func TestAStalledDiskTakesABoundedNumberOfThreads(t *testing.T) {
	const producers, limit = 90, 64
	b, disk, thaw := startFreezable(t)
	addr := b.Info().Listeners[0].Address()
	topic := raw.NewTopic(t, addr, producers)
	disk.frozen.Store(true)
	requests := map[net.Conn]*kmsg.ProduceRequest{}
	for p := range int32(producers) {
		nc, r := dial(t, addr), produceRequest(t, topic, p, record.None, 1, 10)
		_, err := nc.Write(frame(r))
		check(t, err)
		requests[nc] = r
	}
	real.Until(t, time.Minute, "all appends are blocked", func() bool {
		calls := disk.blocked.Load()
		for _, u := range b.Admission().Usage() {
			calls += u.Waiting
		}
		return calls >= producers
	})
	if n := disk.blocked.Load(); n > limit {
		t.Errorf("%d calls are blocked in the disk", n)
	}
	if r := raw.Ask[*kmsg.MetadataResponse](t, addr, &kmsg.MetadataRequest{Version: 9}); len(r.Topics) != 1 {
		t.Errorf("metadata: %+v", r)
	}
	thaw()
	for nc, r := range requests {
		checkProduced(t, nc, r)
	}
}

// The groups share one coordinator partition, and there are enough connections to
// share every poller.
func TestAStalledCommitDelaysNoOtherGroupsHeartbeats(t *testing.T) {
	b, disk, thaw := startFreezable(t)
	addr := b.Info().Listeners[0].Address()
	topic := raw.NewTopic(t, addr, 1)
	raw.Coordinated(t, addr, "committing")
	heartbeat := func(nc net.Conn) {
		t.Helper()
		r := &kmsg.HeartbeatRequest{Version: 3, Group: "other", MemberID: "m"}
		_, err := nc.Write(frame(r))
		check(t, err)
		response, err := receive(nc, r)
		check(t, err)
		if code := wire.Code(response.(*kmsg.HeartbeatResponse).ErrorCode); code != wire.UnknownMemberID {
			t.Fatal(code)
		}
	}
	conns := make([]net.Conn, 9)
	for i := range conns {
		conns[i] = dial(t, addr)
		check(t, conns[i].SetDeadline(time.Now().Add(30*time.Second)))
		for range 3 { // parks the connection
			heartbeat(conns[i])
		}
	}
	disk.frozen.Store(true)
	commit := &kmsg.OffsetCommitRequest{Version: 7, Group: "committing", Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}}}}}
	for _, nc := range conns[:2] {
		_, err := nc.Write(frame(commit))
		check(t, err)
		real.Until(t, time.Minute, "the commit is blocked", func() bool { return disk.blocked.Load() > 0 })
	}
	for _, nc := range conns[2:] {
		heartbeat(nc)
	}
	thaw()
	for _, nc := range conns[:2] {
		response, err := receive(nc, commit)
		check(t, err)
		if code := response.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Errorf("commit: error code %d", code)
		}
	}
}
