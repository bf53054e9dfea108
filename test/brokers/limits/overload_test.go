//go:build interop && release

package limits

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAFrozenFileSystemTakesABoundedNumberOfThreads(t *testing.T) {
	data, freezable := mountFreezable(t)
	if !freezable {
		t.Fatal("this test must run as root")
	}
	b := real.Barnabas(t, 1, "log.dirs="+data)
	topic := raw.NewTopic(t, b.Addr, 200)

	// The first records of all logs would wait for one write of the checkpoint, and so need no slots.
	for partition := range int32(200) {
		produceAtOnce(t, b.Addr, 1, produceRequest(t, topic, partition, record.None, 1, 10))
	}

	real.Run(t, time.Minute, exec.Command("fsfreeze", "--freeze", filepath.Dir(data)))
	thaw := sync.OnceFunc(func() { real.Run(t, time.Minute, exec.Command("fsfreeze", "--unfreeze", filepath.Dir(data))) })
	defer thaw()
	var producers sync.WaitGroup
	for i := range int32(1200) {
		nc, r := dial(t, b.Addr), produceRequest(t, topic, i%200, record.None, 1, 10)
		_, err := nc.Write(frame(r))
		check(t, err)
		producers.Go(func() { checkProduced(t, nc, r) })
	}
	b.UntilRunning(time.Minute, "writes wait", func() bool { return strings.Contains(b.Output(), "resource=disk_writes") })
	raw.Ask[*kmsg.MetadataResponse](t, b.Addr, &kmsg.MetadataRequest{Version: 9})
	thaw()
	producers.Wait()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", b.PID()))
	check(t, err)
	threads, _ := strconv.Atoi(string(regexp.MustCompile(`Threads:\s*(\d+)`).FindSubmatch(status)[1])) // Go keeps its threads
	if t.Logf("%d threads", threads); threads > 190 {
		t.Error("each blocked partition has taken a thread")
	}
}

func TestSlowProducersThatWaitForMemoryAreAllServed(t *testing.T) {
	b := real.Barnabas(t, 1, "queued.max.request.bytes=8000000", "socket.request.max.bytes=8000000")
	r := produceRequest(t, raw.NewTopic(t, b.Addr, 1), 0, record.None, 990, 1000)
	request := frame(r)
	var producers sync.WaitGroup
	for range 30 {
		nc := dial(t, b.Addr)
		producers.Go(func() {
			pace := time.Tick(100 * time.Millisecond)
			for chunk := range slices.Chunk(request, 20_000) {
				<-pace
				_, _ = nc.Write(chunk) // a failure shows in the response
			}
			checkProduced(t, nc, r)
		})
	}
	producers.Wait()
}

func TestUnfinishedLoginsDelayNoProducer(t *testing.T) {
	plain, sasl := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	cmd := exec.Command(real.Binary(t), "start", "--override", "listeners=PLAINTEXT://"+plain+",SASL_PLAINTEXT://"+sasl,
		"--override", "keeper.listen=", "--override", "sasl.enabled.mechanisms=PLAIN", "--override",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";`)
	cmd.Dir = t.TempDir()
	b := real.Start(t, "barnabas", cmd)
	b.UntilRunning(time.Minute, "starts", func() bool { return strings.Contains(b.Output(), "is ready") })
	topic := raw.NewTopic(t, plain, 1)
	handshake, token := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}, frame(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: make([]byte, 500_000)})
	for range 560 {
		nc := dial(t, sasl)
		_, _ = nc.Write(frame(handshake))
		_, err := receive(nc, handshake)
		check(t, err)
		go nc.Write(token[:len(token)-1]) // ends when the test closes nc
	}
	b.UntilRunning(time.Minute, "logins wait", func() bool { return strings.Contains(b.Output(), "resource=login_memory") })
	produceAtOnce(t, plain, 10, produceRequest(t, topic, 0, record.None, 900, 1000))
	if strings.Contains(b.Output(), "resource=request_memory") {
		t.Error("the producers waited for memory")
	}
}

func TestMillionsOfTaggedFieldsTakeLittleMemory(t *testing.T) {
	b := real.Barnabas(t, 1, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer")
	request := frame(&kmsg.UpdateMetadataRequest{Version: 7})
	request = binary.AppendUvarint(request[:len(request)-1], 2_000_000)
	for tag := range uint64(2_000_000) {
		request = append(binary.AppendUvarint(request, tag+10), 0)
	}
	binary.BigEndian.PutUint32(request, uint32(len(request)-4))
	nc := dial(t, b.Addr)
	_, _ = nc.Write(request)
	_, _ = io.ReadFull(nc, make([]byte, 4)) // the broker responds or disconnects
	checkPeakMemory(t, b, 48)
}

func TestZooKeeperRequestsThatMultiplyTheirCost(t *testing.T) {
	b := real.Barnabas(t, 1)
	zk, err := zookeeper.New(zookeeper.Options{Connect: b.Keeper, SessionTimeout: 30 * time.Second})
	check(t, err)
	check(t, zk.Start(t.Context()))
	defer zk.Close()
	_, _, err = zk.Create(t.Context(), "/big", make([]byte, 1_000_000), jute.Persistent, jute.ACL{Perms: jute.PermRead, ID: jute.ID{Scheme: "world", ID: "anyone"}})
	check(t, err)
	if _, err := zk.MultiRead(t.Context(), slices.Repeat([]zookeeper.Op{zookeeper.GetOp("/big", false)}, 400)...); err == nil {
		t.Error("a response of 400 MB was sent")
	}
	checkPeakMemory(t, b, 118)
	var acl []jute.ACL
	for i := range 45_000 {
		acl = append(acl, jute.ACL{Perms: jute.PermAll, ID: jute.ID{Scheme: "sasl", ID: fmt.Sprint(i)}})
	}
	before := cpuTicks(t, b)
	if _, _, err := zk.Create(t.Context(), "/big/denied", nil, jute.Persistent, acl...); err == nil {
		t.Error("the create was not denied")
	}
	if used := cpuTicks(t, b) - before; used > 100 {
		t.Errorf("a denied create took %d0 ms of CPU", used)
	}
}

// cpuTicks returns the broker's user time in hundredths of a second.
func cpuTicks(t *testing.T, b *real.BarnabasBroker) int {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", b.PID()))
	check(t, err)
	ticks, err := strconv.Atoi(strings.Fields(string(stat))[13])
	check(t, err)
	return ticks
}

func TestAFileSystemWithoutASizeTakesWrites(t *testing.T) {
	dir := t.TempDir()
	real.Run(t, time.Minute, exec.Command("mount", "-t", "ramfs", "ramfs", dir))
	t.Cleanup(func() { real.Run(t, time.Minute, exec.Command("umount", "--lazy", dir)) })
	b := real.Barnabas(t, 1, "log.dirs="+filepath.Join(dir, "data"))
	produceAtOnce(t, b.Addr, 3, produceRequest(t, raw.NewTopic(t, b.Addr, 1), 0, record.None, 900, 1000))
}
