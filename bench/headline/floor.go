//go:build linux

package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

func (r *runner) floorSystem() *system {
	p := r.newProcess()
	p.args = []string{"/proc/self/exe", "floor", p.addr}
	return &system{name: floor, brokers: []*process{p}, open: openKafka}
}

// floorServer does only the work that no broker can avoid: receive and write.
// It speaks just enough of Kafka's protocol for
// the same client to drive it, holds one topic, and validates nothing.
type floorServer struct {
	connections atomic.Int32
	mu          struct {
		sync.Mutex // held across I/O
		topic      string
		fsync      bool
		logs       []*floorLog
	}
}

type floorLog struct {
	*os.File
	end, size, reserved int64
}

func serveFloor(addr string) error {
	// Like Barnabas, keep the runtime's monitor thread from waking every 20 µs.
	const slack = 1_000_000
	if current, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); current != slack {
		runtime.LockOSThread()
		if err := unix.Prctl(unix.PR_SET_TIMERSLACK, slack, 0, 0, 0); err != nil {
			return err
		}
		return syscall.Exec("/proc/self/exe", os.Args, os.Environ())
	}
	// With a spare P, a thread that blocks in a system call keeps its own.
	runtime.GOMAXPROCS(maxBlocking + 2)
	return new(floorServer).listen(addr)
}

// A few connections are cheapest with blocking reads, and many with the poller.
const maxBlocking = 8

func (f *floorServer) listen(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		if f.connections.Add(1) <= maxBlocking {
			if c, err = newBlockingConn(c.(*net.TCPConn)); err != nil {
				return err
			}
		}
		go func() { // ends with the connection
			defer f.connections.Add(-1)
			defer c.Close()
			if err := f.serve(c); !errors.Is(err, io.EOF) {
				log.Print(err)
			}
		}()
	}
}

// blockingConn is a socket that the runtime's poller does not watch.
type blockingConn struct {
	*os.File
	local, remote net.Addr
}

func (c blockingConn) LocalAddr() net.Addr  { return c.local }
func (c blockingConn) RemoteAddr() net.Addr { return c.remote }

func newBlockingConn(c *net.TCPConn) (_ net.Conn, err error) {
	defer c.Close()
	var fd int
	controlErr := must(c.SyscallConn()).Control(func(socket uintptr) { fd, err = unix.Dup(int(socket)) })
	if err = errors.Join(controlErr, err); err == nil {
		err = unix.SetNonblock(fd, false)
	}
	return blockingConn{os.NewFile(uintptr(fd), "socket"), c.LocalAddr(), c.RemoteAddr()}, err
}

func (f *floorServer) serve(c net.Conn) error {
	in := bufio.NewReader(c)
	var frame, out []byte
	for {
		var err error
		if frame, err = readFrame(in, frame); err != nil {
			return err
		}
		header := kbin.Reader{Src: frame}
		request := kmsg.RequestForKey(header.Int16())
		request.SetVersion(header.Int16())
		out = kbin.AppendInt32(append(out[:0], 0, 0, 0, 0), header.Int32())
		header.Span(int(header.Int16())) // client id
		if request.IsFlexible() {        // only ApiVersions, whose response header has no tags
			kmsg.SkipTags(&header)
		}
		if err := request.ReadFrom(header.Src); err != nil {
			return err
		}
		f.mu.Lock()
		out, err = f.respondLocked(c, request, out)
		f.mu.Unlock()
		if err != nil {
			return err
		}
	}
}

// respondLocked completes and sends the response whose header is in out, and returns the buffer.
func (f *floorServer) respondLocked(c net.Conn, request kmsg.Request, out []byte) (_ []byte, err error) {
	response := request.ResponseKind()
	switch request := request.(type) {
	case *kmsg.ProduceRequest:
		err = f.produceLocked(request, response.(*kmsg.ProduceResponse))
	case *kmsg.ApiVersionsRequest:
		r := response.(*kmsg.ApiVersionsResponse)
		for key, version := range map[kmsg.Key]int16{kmsg.Produce: 8, kmsg.Metadata: 4, kmsg.ApiVersions: 3,
			kmsg.CreateTopics: 4, kmsg.DeleteTopics: 3, kmsg.InitProducerID: 1} {
			r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
	case *kmsg.InitProducerIDRequest:
		response.(*kmsg.InitProducerIDResponse).ProducerID = 1
	case *kmsg.MetadataRequest:
		r := response.(*kmsg.MetadataResponse)
		r.ControllerID, r.Brokers = 0, []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: int32(c.LocalAddr().(*net.TCPAddr).Port)}}
		for _, asked := range request.Topics {
			t := kmsg.MetadataResponseTopic{Topic: asked.Topic}
			for p := range f.mu.logs {
				t.Partitions = append(t.Partitions, kmsg.MetadataResponseTopicPartition{Partition: int32(p)})
			}
			r.Topics = append(r.Topics, t)
		}
	case *kmsg.CreateTopicsRequest:
		t := request.Topics[0]
		f.mu.topic, f.mu.logs = t.Topic, nil
		f.mu.fsync = slices.ContainsFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool { return c.Name == "flush.messages" })
		for p := range t.ReplicaAssignment {
			file, err := os.Create(fmt.Sprintf("data/%s-%d", t.Topic, p))
			if err != nil {
				return nil, err
			}
			f.mu.logs = append(f.mu.logs, &floorLog{File: file})
		}
		response.(*kmsg.CreateTopicsResponse).Topics = []kmsg.CreateTopicsResponseTopic{{Topic: t.Topic}}
	case *kmsg.DeleteTopicsRequest:
		for _, l := range f.mu.logs {
			err = errors.Join(err, os.Remove(l.Name()), l.Close())
		}
	}
	if err == nil {
		out = response.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		_, err = c.Write(out)
	}
	return out, err
}

func (f *floorServer) produceLocked(request *kmsg.ProduceRequest, response *kmsg.ProduceResponse) error {
	t := kmsg.ProduceResponseTopic{Topic: f.mu.topic}
	for _, p := range request.Topics[0].Partitions {
		l := f.mu.logs[p.Partition]
		t.Partitions = append(t.Partitions, kmsg.ProduceResponseTopicPartition{Partition: p.Partition, BaseOffset: l.end})
		if err := l.append(p.Records, f.mu.fsync); err != nil {
			return err
		}
	}
	response.Topics = append(response.Topics, t)
	return nil
}

func (l *floorLog) append(batch []byte, fsync bool) error {
	if l.size+int64(len(batch)) > l.reserved {
		const step = 4 << 20
		_ = unix.Fallocate(int(l.Fd()), unix.FALLOC_FL_KEEP_SIZE, l.reserved, step) // only faster
		l.reserved += step
	}
	_, err := l.WriteAt(batch, l.size)
	l.end, l.size = l.end+int64(batchRecords(batch)), l.size+int64(len(batch))
	if err == nil && fsync {
		err = unix.Fdatasync(int(l.Fd()))
	}
	return err
}
