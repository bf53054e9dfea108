//go:build interop

package limits

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const mixLimitMiB = 256

//tier:release moves many megabytes
func TestMixedLoadWithinTheLimits(t *testing.T) { runMix(t, 6*time.Second, 1) }

// mix is the load on a broker with 256 MiB and 1,024 descriptors.
type mix struct {
	t       *testing.T
	ctx     context.Context // ends the load
	clients sync.WaitGroup
	stalls  atomic.Int64 // odd during a disk stall
}

// runMix loads a limited broker, which has one follower, with scale times the usual
// number of connections.
func runMix(t *testing.T, length time.Duration, scale int) {
	data, freezable := mountFreezable(t)
	metrics, ui := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	b := startUnder(t, "ulimit -n 1024 && "+memoryLimitCommand(t), "http.listen="+metrics, "ui.listen="+ui, "log.dirs="+data,
		"message.max.bytes=4000000", "log.retention.check.interval.ms=1000", "log.segment.delete.delay.ms=0", "replica.lag.time.max.ms=60000")
	real.Barnabas(t, 2, "zookeeper.connect="+b.Keeper, "log.retention.check.interval.ms=1000", "log.segment.delete.delay.ms=0")
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ProducerLinger(0), kgo.MetadataMinAge(100*time.Millisecond))
	check(t, err)
	defer client.Close()
	createMixTopics(t, client)

	producers := map[*kmsg.ProduceRequest]int{
		produceRequest(t, "large", 0, record.None, 3000, 1000):    8,
		produceRequest(t, "packed", 0, record.Gzip, 24, 1<<20):    1,
		produceRequest(t, "repacked", 0, record.Zstd, 200, 1<<20): 1,
	}
	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()
	m := &mix{t: t, ctx: ctx}
	m.startProducers(b.Addr, producers, scale)
	m.startConsumers(b.Addr, scale)
	for _, addr := range []string{b.Addr, b.Keeper, metrics, ui} {
		m.repeat(100*scale, addr, 5*time.Second, func(nc net.Conn) { _, _ = io.Copy(io.Discard, nc) })
	}
	if freezable {
		m.clients.Go(func() { m.stallDisk(data, length) })
	}
	acked, latencies := m.produceSteadily(client)
	m.clients.Wait()
	if slices.Sort(latencies); len(latencies) > 0 {
		t.Logf("%d records, %d disk stalls; p99 outside the stalls: %v", acked, m.stalls.Load()/2, latencies[len(latencies)*99/100])
	}
	checkRecords(t, b.Addr, acked)
	if strings.Contains(b.Output(), "ISR shrink") {
		t.Error("the follower fell out of sync")
	}
	checkPeakMemory(t, b, mixLimitMiB)
}

// memoryLimitCommand returns the shell command that limits the broker's memory. It
// uses a cgroup if BARNABAS_TEST_CGROUP names one in which the test may create it.
func memoryLimitCommand(t *testing.T) string {
	parent := os.Getenv("BARNABAS_TEST_CGROUP")
	if parent == "" {
		return fmt.Sprintf("export GOMEMLIMIT=%dMiB", mixLimitMiB*3/4) // as the broker sets it in a cgroup
	}
	group, err := os.MkdirTemp(parent, "barnabas-")
	check(t, err)
	t.Cleanup(func() { check(t, os.Remove(group)) })
	file := filepath.Join(group, "memory.max")
	if _, err := os.Stat(file); err != nil {
		file = filepath.Join(group, "memory.limit_in_bytes")
	}
	check(t, os.WriteFile(file, fmt.Append(nil, mixLimitMiB<<20), 0o644))
	return "echo $$ >" + filepath.Join(group, "cgroup.procs")
}

// mountFreezable returns a log directory on a file system of its own, if the test
// may mount one.
func mountFreezable(t *testing.T) (dir string, ok bool) {
	base := t.TempDir()
	cmd := exec.Command("sh", "-c", "mkdir mount && truncate -s 2G image && mkfs.ext4 -q image && mount -o loop image mount")
	cmd.Dir = base
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Logf("no disk stalls, because no file system can be mounted: %v: %s", err, out)
		return filepath.Join(base, "data"), false
	}
	t.Cleanup(func() { real.Run(t, 2*time.Minute, exec.Command("umount", "--lazy", filepath.Join(base, "mount"))) })
	return filepath.Join(base, "mount", "data"), true
}

// stallDisk freezes the file system at intervals. The shell thaws it even if the test dies.
func (m *mix) stallDisk(dir string, length time.Duration) {
	for m.pause(min(length/3, 30*time.Second)) {
		m.stalls.Add(1)
		script := `fsfreeze --freeze "$0" && sleep $1 && fsfreeze --unfreeze "$0"`
		if out, err := exec.Command("sh", "-c", script, filepath.Dir(dir), fmt.Sprint(min(length.Seconds()/6, 4))).CombinedOutput(); err != nil {
			m.t.Errorf("fsfreeze: %v: %s", err, out)
		}
		m.stalls.Add(1)
	}
}

func createMixTopics(t *testing.T, client *kgo.Client) {
	admin := kadm.NewClient(client)
	real.Until(t, time.Minute, "both brokers are registered", func() bool {
		all, err := admin.BrokerMetadata(kadm.WithAuthorizedOps(t.Context())) // bypasses kadm's cache
		return err == nil && len(all.Brokers) == 2
	})
	r := &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000}
	retention := []string{"retention.bytes=30000000", "segment.bytes=10000000"}
	for name, configs := range map[string][]string{"steady": nil, "large": retention, "packed": retention, "repacked": append(retention, "compression.type=lz4")} {
		topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}}}
		for _, c := range configs {
			key, value, _ := strings.Cut(c, "=")
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
		}
		r.Topics = append(r.Topics, topic)
	}
	_, err := r.RequestWith(t.Context(), client)
	check(t, err)
	for _, topic := range r.Topics {
		check(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic.Topic, Value: make([]byte, 8)}).FirstErr())
	}
}

// pause reports whether the load continues after d.
func (m *mix) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-m.ctx.Done():
		return false
	}
}

// repeat runs n clients that call use with a new connection at intervals. They
// ignore errors: the broker may disconnect them.
func (m *mix) repeat(n int, addr string, interval time.Duration, use func(net.Conn)) {
	for range n {
		m.clients.Go(func() {
			for ok := true; ok; ok = m.pause(interval) {
				if nc, err := new(net.Dialer).DialContext(m.ctx, "tcp", addr); err == nil {
					stop := context.AfterFunc(m.ctx, func() { nc.Close() })
					use(nc)
					stop()
					nc.Close()
				}
			}
		})
	}
}

func (m *mix) startProducers(addr string, producers map[*kmsg.ProduceRequest]int, scale int) {
	for r, n := range producers {
		request := frame(r)
		m.repeat(n*scale, addr, time.Duration(scale)*10*time.Second, func(nc net.Conn) {
			_, _ = nc.Write(request)
			if response, err := receive(nc, r); err == nil {
				if code := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
					m.t.Errorf("produce to %s: error code = %d, want 0", r.Topics[0].Topic, code)
				}
			}
		})
	}
}

// startConsumers starts old and current consumers that read the start of a log at
// 320 KB/s, and searches by timestamp.
func (m *mix) startConsumers(addr string, scale int) {
	earliest := func(nc net.Conn, topic string, timestamp int64) int64 {
		r := &kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp}}}}}
		_, _ = nc.Write(frame(r))
		if response, err := receive(nc, r); err == nil {
			return response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
		}
		return 0
	}
	consume := func(topic string, version int16, size int32) func(net.Conn) {
		return func(nc net.Conn) {
			_, _ = nc.Write(frame(&kmsg.FetchRequest{Version: version, ReplicaID: -1, MaxBytes: size, MinBytes: 100_000, MaxWaitMillis: 1000,
				Topics: []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{
					{FetchOffset: earliest(nc, topic, -2), PartitionMaxBytes: size}}}}}))
			var left int32
			for err := binary.Read(nc, binary.BigEndian, &left); err == nil && left > 0 && m.pause(100*time.Millisecond); left -= 32 << 10 {
				_, err = io.CopyN(io.Discard, nc, int64(min(left, 32<<10)))
			}
		}
	}
	m.repeat(4*scale, addr, time.Second, consume("large", 3, 10<<20))
	m.repeat(4*scale, addr, time.Second, consume("large", 4, 10<<20))
	m.repeat(scale, addr, time.Duration(scale)*10*time.Second, consume("packed", 3, 50_000))
	m.repeat(scale, addr, time.Duration(scale)*10*time.Second, func(nc net.Conn) { earliest(nc, "repacked", time.Now().Add(-15*time.Second).UnixMilli()) })
}

// produceSteadily is the well-behaved client. It numbers its records from 1, and
// returns their count and the latencies of those that no stall overlapped.
func (m *mix) produceSteadily(client *kgo.Client) (acked uint64, latencies []time.Duration) {
	end, _ := m.ctx.Deadline()
	defer time.AfterFunc(time.Until(end)+2*time.Minute, client.Close).Stop() // a context does not abort a record that was sent
	for ok := true; ok; ok = m.pause(20 * time.Millisecond) {
		began, stalls := time.Now(), m.stalls.Load()
		if err := client.ProduceSync(m.t.Context(), &kgo.Record{Topic: "steady", Value: binary.BigEndian.AppendUint64(nil, acked+1)}).FirstErr(); err != nil {
			m.t.Error(err)
			break
		}
		if acked++; stalls%2 == 0 && stalls == m.stalls.Load() {
			latencies = append(latencies, time.Since(began))
		}
	}
	return acked, latencies
}

// checkRecords expects the records 0 to last in order.
func checkRecords(t *testing.T, addr string, last uint64) {
	real.Until(t, time.Minute, "the broker responds", func() bool { return real.Ready(addr) })
	c := raw.Dial(t, addr)
	for next := uint64(0); next <= last; {
		p := raw.Do[*kmsg.FetchResponse](c, &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1 << 20, Topics: []kmsg.FetchRequestTopic{
			{Topic: "steady", Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: int64(next), PartitionMaxBytes: 1 << 20}}}}}).Topics[0].Partitions[0]
		if len(p.RecordBatches) == 0 {
			t.Fatalf("record %d of %d is missing: error code %d", next, last, p.ErrorCode)
		}
		check(t, record.Each(p.RecordBatches, 0, func(_ record.Batch, r *record.Record) error {
			if got := binary.BigEndian.Uint64(r.Value); got != next {
				return fmt.Errorf("record %d in place of %d", got, next)
			}
			next++
			return nil
		}))
	}
}
