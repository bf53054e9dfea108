//go:build interop

package limits

import (
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/broker"
	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// freezingFS blocks writes to segments while it is frozen.
type freezingFS struct {
	vfs.FS
	under   string // if set, only segments in this directory freeze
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
	if err == nil && strings.HasSuffix(name, ".log") && strings.HasPrefix(name, f.under) {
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

// startFreezable starts a broker with one log directory that can be frozen.
func startFreezable(t *testing.T, moreDirs ...string) (b *broker.Broker, disk *freezingFS, thaw func()) {
	disk = &freezingFS{FS: vfs.OS, under: t.TempDir(), thawed: make(chan struct{})}
	c, err := config.NewBroker(map[string]string{"log.dirs": strings.Join(append(moreDirs, disk.under), ","), "listeners": "PLAINTEXT://127.0.0.1:0",
		"keeper.dir": t.TempDir(), "keeper.listen": "", "offsets.topic.num.partitions": "1",
		"queued.max.request.bytes": "8000000", "socket.request.max.bytes": "8000000"})
	check(t, err)
	b, err = broker.Start(t.Context(), broker.Options{Config: c, FS: disk, Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))})
	check(t, err)
	thaw = sync.OnceFunc(func() { close(disk.thawed) })
	t.Cleanup(func() {
		thaw()
		check(t, b.Stop())
	})
	return b, disk, thaw
}

//tier:release loads a broker to its limits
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
		t.Errorf("metadata = %+v, want 1 topic", r)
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
	conns := make([]net.Conn, 9)
	for i := range conns {
		conns[i] = dial(t, addr)
		check(t, conns[i].SetDeadline(time.Now().Add(30*time.Second)))
		for range 3 { // parks the connection
			heartbeat(t, conns[i])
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
		heartbeat(t, nc)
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

//tier:release loads a broker to its limits
func TestAStalledDiskLeavesRequestMemoryToTheOthers(t *testing.T) {
	b, disk, thaw := startFreezable(t, t.TempDir())
	addr := b.Info().Listeners[0].Address()
	topic := raw.NewTopic(t, addr, 2)
	var stalled int32
	if _, err := os.Stat(filepath.Join(disk.under, topic+"-0")); err != nil {
		stalled = 1
	}
	disk.frozen.Store(true)
	r := produceRequest(t, topic, stalled, record.None, 900, 1000)
	var producers sync.WaitGroup
	var accepted, rejected atomic.Int64
	for range 30 {
		nc := dial(t, addr)
		producers.Go(func() {
			_, _ = nc.Write(frame(r)) // a failure shows in the response
			response, err := receive(nc, r)
			if err != nil {
				t.Error(err)
				return
			}
			switch code := wire.Code(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); code {
			case wire.None:
				accepted.Add(1)
			case wire.KafkaStorageError:
				rejected.Add(1)
			default:
				t.Errorf("produce code = %v, want NONE or KAFKA_STORAGE_ERROR", code)
			}
		})
	}
	real.Until(t, time.Minute, "the stall takes effect", func() bool {
		return rejected.Load() > 0 || disk.blocked.Load() > 0 && slices.ContainsFunc(b.Admission().Usage(), func(u admission.Usage) bool { return u.Resource == "request_memory" && u.Limited > 0 })
	})
	nc, healthy := dial(t, addr), produceRequest(t, topic, 1-stalled, record.None, 900, 1000)
	check(t, nc.SetDeadline(time.Now().Add(30*time.Second)))
	for range 3 {
		_, err := nc.Write(frame(healthy))
		check(t, err)
		checkProduced(t, nc, healthy)
	}
	thaw()
	producers.Wait()
	if next := raw.Ask[*kmsg.ProduceResponse](t, addr, r).Topics[0].Partitions[0]; next.ErrorCode != 0 || next.BaseOffset != 900*accepted.Load() {
		t.Errorf("after %d accepted batches: %+v", accepted.Load(), next)
	}
}

//tier:release is a variant of the stalled commit
func TestAStalledTransactionMarkerDelaysNoHeartbeats(t *testing.T) {
	b, disk, thaw := startFreezable(t)
	addr := b.Info().Listeners[0].Address()
	raw.Coordinated(t, addr, "group")
	disk.frozen.Store(true)
	marker := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: 7,
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "__consumer_offsets", Partitions: []int32{0}}}}}}
	writer, member := dial(t, addr), dial(t, addr)
	_, err := writer.Write(frame(marker))
	check(t, err)
	real.Until(t, time.Minute, "the marker is blocked", func() bool { return disk.blocked.Load() > 0 })
	check(t, member.SetDeadline(time.Now().Add(30*time.Second)))
	for range 5 {
		heartbeat(t, member)
	}
	thaw()
	response, err := receive(writer, marker)
	check(t, err)
	if code := response.(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode; code != 0 {
		t.Errorf("marker: error code %d", code)
	}
}

// The other group's write is a commit, which the coordinator appends in the background,
// or a transaction marker, for which it waits.
//
//tier:release is a variant of the stalled commit
func TestAStalledWriteDelaysNoHeartbeatsOfTheConsumerProtocol(t *testing.T) {
	for _, write := range []func(topic string) kmsg.Request{
		func(topic string) kmsg.Request {
			return &kmsg.OffsetCommitRequest{Version: 7, Group: "committing", Generation: -1,
				Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}}}}}
		},
		func(string) kmsg.Request {
			return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: 7,
				Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "__consumer_offsets", Partitions: []int32{0}}}}}}
		},
	} {
		b, disk, thaw := startFreezable(t)
		addr := b.Info().Listeners[0].Address()
		topic := raw.NewTopic(t, addr, 1)
		raw.Coordinated(t, addr, "group")
		member, writer, changer := raw.Dial(t, addr), dial(t, addr), dial(t, addr)
		beat := kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "group", MemberID: "m", RebalanceTimeoutMillis: -1}
		join := beat
		join.RebalanceTimeoutMillis, join.SubscribedTopicNames, join.Topics = 60_000, []string{topic}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		real.Until(t, time.Minute, "the member has joined", func() bool {
			beat.MemberEpoch = raw.Do[*kmsg.ConsumerGroupHeartbeatResponse](member, &join).MemberEpoch
			return beat.MemberEpoch > 0
		})
		disk.frozen.Store(true)
		_, err := writer.Write(frame(write(topic)))
		check(t, err)
		real.Until(t, time.Minute, "the write is blocked", func() bool { return disk.blocked.Load() > 0 })
		for range 2 {
			if r := raw.Do[*kmsg.ConsumerGroupHeartbeatResponse](member, &beat); r.ErrorCode != 0 || r.MemberEpoch != beat.MemberEpoch || r.HeartbeatIntervalMillis <= 0 {
				t.Fatalf("heartbeat response = %+v, want no error, member epoch %d and a positive interval", r, beat.MemberEpoch)
			}
		}
		change := beat
		change.SubscribedTopicNames = []string{"other"}
		_, err = changer.Write(frame(&change))
		check(t, err)
		thaw()
		real.Until(t, time.Minute, "the new subscription is applied", func() bool {
			r := raw.Do[*kmsg.ConsumerGroupDescribeResponse](member, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"group"}})
			return slices.Equal(r.Groups[0].Members[0].SubscribedTopics, change.SubscribedTopicNames)
		})
	}
}

// heartbeat expects the coordinator's response to an unknown member.
func heartbeat(t *testing.T, nc net.Conn) {
	t.Helper()
	r := &kmsg.HeartbeatRequest{Version: 3, Group: "other", MemberID: "m"}
	_, err := nc.Write(frame(r))
	check(t, err)
	response, err := receive(nc, r)
	check(t, err)
	if code := wire.Code(response.(*kmsg.HeartbeatResponse).ErrorCode); code != wire.UnknownMemberID {
		t.Fatalf("heartbeat code = %v, want UNKNOWN_MEMBER_ID", code)
	}
}
