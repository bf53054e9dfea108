//go:build interop

// Package limits checks that a broker stays up and responsive when memory,
// descriptors or a disk are exhausted.
package limits

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startUnder starts a broker after a shell command that sets its limits.
func startUnder(t *testing.T, limits string, properties ...string) *real.BarnabasBroker {
	script := filepath.Join(t.TempDir(), "barnabas")
	real.WriteScript(t, script, fmt.Sprintf("#!/bin/sh\n%s && exec %s \"$@\"\n", limits, real.Binary(t)))
	return real.BarnabasFrom(t, script, 1, properties...)
}

func checkPeakMemory(t *testing.T, b *real.BarnabasBroker, limitMiB int) {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", b.PID()))
	if err != nil {
		t.Skip("peak memory is unavailable:", err)
	}
	const executableMiB = 32 // resident, but outside GOMEMLIMIT
	kib, _ := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	if t.Logf("peak memory: %d MiB", kib>>10); kib>>10 > limitMiB+executableMiB {
		t.Errorf("the limit is %d MiB", limitMiB)
	}
}

func dial(t *testing.T, addr string) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	check(t, err)
	t.Cleanup(func() { nc.Close() })
	check(t, nc.SetDeadline(time.Now().Add(2*time.Minute)))
	return nc
}

func frame(r kmsg.Request) []byte { return new(kmsg.RequestFormatter).AppendRequest(nil, r, 1) }

// receive reads the response to a request of a version without tagged fields.
func receive(nc net.Conn, r kmsg.Request) (kmsg.Response, error) {
	var head [8]byte
	if _, err := io.ReadFull(nc, head[:]); err != nil {
		return nil, err
	}
	body := make([]byte, binary.BigEndian.Uint32(head[:])-4)
	if _, err := io.ReadFull(nc, body); err != nil {
		return nil, err
	}
	response := r.ResponseKind()
	return response, response.ReadFrom(body)
}

func produceRequest(t *testing.T, topic string, partition int32, codec record.Codec, records, size int) *kmsg.ProduceRequest {
	b := record.NewBuilder(record.BatchOptions{Codec: codec, LeaderEpoch: -1})
	for range records {
		b.Append(time.Now().UnixMilli(), nil, make([]byte, size))
	}
	batch, err := b.Build()
	check(t, err)
	return &kmsg.ProduceRequest{Version: 8, Acks: 1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}}}}
}

func checkProduced(t *testing.T, nc net.Conn, r *kmsg.ProduceRequest) {
	response, err := receive(nc, r)
	if err != nil {
		t.Error(err)
	} else if code := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
		t.Errorf("produce error code = %d, want 0", code)
	}
}

// produceAtOnce sends a request on each of n new connections.
func produceAtOnce(t *testing.T, addr string, n int, r *kmsg.ProduceRequest) {
	request := frame(r)
	var halfway, done sync.WaitGroup
	halfway.Add(n)
	conns := make([]net.Conn, n)
	for i := range conns { // first, since a long pause within a request closes its connection
		conns[i] = dial(t, addr)
	}
	for _, nc := range conns {
		done.Go(func() {
			first := min(len(request)/2, 32<<10) // fits the socket's buffers
			_, _ = nc.Write(request[:first])     // a failure shows in the response
			halfway.Done()
			halfway.Wait()
			_, _ = nc.Write(request[first:])
			checkProduced(t, nc, r)
		})
	}
	done.Wait()
}

//tier:release loads a broker to its limits
func TestManyLargeRequestsStayWithinTheMemoryLimit(t *testing.T) {
	b := startUnder(t, "export GOMEMLIMIT=128MiB")
	topic := raw.NewTopic(t, b.Addr, 1)
	produceAtOnce(t, b.Addr, 400, produceRequest(t, topic, 0, record.None, 887, 1000))
	checkPeakMemory(t, b, 128)
}

func TestIdleConnectionsOnEveryPortLockNobodyOut(t *testing.T) {
	metrics, ui := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	b := startUnder(t, "ulimit -n 400", "http.listen="+metrics, "ui.listen="+ui)
	b.UntilRunning(time.Minute, "the UI is up", func() bool { return strings.Contains(b.Output(), "web UI") })
	for i := range 450 {
		dial(t, ui)
		dial(t, metrics)
		if nc := dial(t, b.Addr); i%10 == 0 {
			_, err := nc.Write(frame(kmsg.NewPtrApiVersionsRequest()))
			check(t, err)
		}
	}
	browser := http.Client{Timeout: 8 * time.Second} // below the ports' own timeouts
	defer browser.CloseIdleConnections()
	get := func(url string) string {
		r, err := browser.Get("http://" + url)
		check(t, err)
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		if err != nil || r.StatusCode != http.StatusOK {
			t.Fatalf("GET %s = %s, %v; want 200", url, r.Status, err)
		}
		return string(body)
	}
	get(metrics + "/healthz")
	get(ui + "/")
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.AllowAutoTopicCreation())
	check(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check(t, client.ProduceSync(ctx, &kgo.Record{Topic: "new"}).FirstErr())
	page := get(metrics + "/metrics")
	for _, labels := range []string{`resource="connections",scope=""`, `resource="http_connections",scope="` + ui + `"`} {
		if !regexp.MustCompile(`barnabas_admission_limited_total\{` + labels + `,?\} [1-9]`).MatchString(page) {
			t.Errorf("no evictions are counted for %s", labels)
		}
	}
	if code := b.Stop(); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

func TestBrokerOutlivesItsOutputAndShutsDownOnHangup(t *testing.T) {
	addr := "127.0.0.1:" + real.FreePort(t)
	cmd := exec.CommandContext(t.Context(), "env", "--default-signal=HUP", real.Binary(t), "start",
		"--override", "listeners=PLAINTEXT://"+addr, "--override", "keeper.listen=")
	cmd.Dir = t.TempDir()
	output, err := cmd.StdoutPipe()
	check(t, err)
	cmd.Stderr = cmd.Stdout
	check(t, cmd.Start())
	for lines := bufio.NewScanner(output); lines.Scan() && !strings.Contains(lines.Text(), "is ready"); {
	}
	check(t, output.Close())
	raw.NewTopic(t, addr, 1) // logs several lines
	check(t, cmd.Process.Signal(syscall.SIGHUP))
	check(t, cmd.Wait())
}

//tier:release moves many megabytes
func TestSlowOldConsumersStayWithinTheMemoryLimit(t *testing.T) {
	const partitions, consumers = 16, 12
	b := startUnder(t, "export GOMEMLIMIT=128MiB")
	topic, producer := raw.NewTopic(t, b.Addr, partitions), dial(t, b.Addr)
	fetch := &kmsg.FetchRequest{Version: 3, ReplicaID: -1, MaxBytes: 50 << 20, Topics: []kmsg.FetchRequestTopic{{Topic: topic}}}
	for p := range int32(partitions) {
		r := produceRequest(t, topic, p, record.None, 900, 1000)
		_, err := producer.Write(frame(r))
		check(t, err)
		checkProduced(t, producer, r)
		fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, kmsg.FetchRequestTopicPartition{Partition: p, PartitionMaxBytes: 1 << 20})
	}
	var size [4]byte
	for range consumers { // each stops reading after the response's size
		nc := dial(t, b.Addr)
		_, err := nc.Write(frame(fetch))
		check(t, err)
		_, err = io.ReadFull(nc, size[:])
		check(t, err)
	}
	nc := dial(t, b.Addr)
	_, err := nc.Write(frame(fetch))
	check(t, err)
	response, err := receive(nc, fetch)
	check(t, err)
	for _, p := range response.(*kmsg.FetchResponse).Topics[0].Partitions {
		if len(p.RecordBatches) < 900*1000 {
			t.Errorf("partition %d: %d bytes, error code %d", p.Partition, len(p.RecordBatches), p.ErrorCode)
		}
	}
	checkPeakMemory(t, b, 128)
}

//tier:release loads a broker to its limits
func TestHighlyCompressedBatchesStayWithinTheMemoryLimit(t *testing.T) {
	b := startUnder(t, "export GOMEMLIMIT=256MiB", "message.max.bytes=4000000")
	topic := raw.NewTopic(t, b.Addr, 1)
	for _, codec := range []record.Codec{record.Gzip, record.Snappy, record.LZ4, record.Zstd} {
		produceAtOnce(t, b.Addr, 10, produceRequest(t, topic, 0, codec, 32, 1<<20))
	}
	checkPeakMemory(t, b, 256)
}
