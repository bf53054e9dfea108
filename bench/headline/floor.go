//go:build linux

package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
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

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

func (r *runner) floorSystem() *system {
	p, tlsAddr := r.newProcess(), r.newAddr()
	p.args, p.files = []string{"/proc/self/exe", "floor", p.addr, tlsAddr}, map[string]string{keyFile: selfSigned()}
	return &system{name: floor, brokers: []*process{p}, tlsAddr: tlsAddr, open: openKafka}
}

// floorServer does only the work that no broker can avoid: receive, decrypt,
// decompress and write, or sendfile. It speaks just enough of Kafka's protocol for
// the same client to drive it, holds one topic, and validates nothing.
type floorServer struct {
	connections atomic.Int32
	mu          struct {
		sync.Mutex // held across I/O
		topic      string
		fsync      bool
		logs       []*floorLog
		decoder    decoder
	}
}

type floorLog struct {
	*os.File
	offsets, positions  []int64 // of each batch
	end, size, reserved int64
}

func serveFloor(addr, tlsAddr string) error {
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
	certificate, err := tls.LoadX509KeyPair(keyFile, keyFile)
	if err != nil {
		return err
	}
	f, failed := &floorServer{}, make(chan error)
	f.mu.decoder = decoder{zstd: must(zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)))}
	go func() { failed <- f.listen(tlsAddr, &tls.Config{Certificates: []tls.Certificate{certificate}}) }()
	go func() { failed <- f.listen(addr, nil) }()
	return <-failed
}

// A few connections are cheapest with blocking reads, and many with the poller.
const maxBlocking = 8

func (f *floorServer) listen(addr string, secure *tls.Config) error {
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
		if secure != nil {
			c = tls.Server(c, secure)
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
	case *kmsg.FetchRequest:
		return f.fetchLocked(c, request, out)
	case *kmsg.ProduceRequest:
		err = f.produceLocked(request, response.(*kmsg.ProduceResponse))
	case *kmsg.ApiVersionsRequest:
		r := response.(*kmsg.ApiVersionsResponse)
		for key, version := range map[kmsg.Key]int16{kmsg.Produce: 8, kmsg.Fetch: 11, kmsg.Metadata: 4, kmsg.ApiVersions: 3,
			kmsg.CreateTopics: 4, kmsg.DeleteTopics: 3, kmsg.InitProducerID: 1, kmsg.AlterConfigs: 1} {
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
	case *kmsg.AlterConfigsRequest:
		err = f.compactLocked()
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
		if err := errors.Join(f.mu.decoder.decompress(p.Records), l.append(p.Records, f.mu.fsync)); err != nil {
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
	l.offsets, l.positions = append(l.offsets, l.end), append(l.positions, l.size)
	l.end, l.size = l.end+int64(batchRecords(batch)), l.size+int64(len(batch))
	if err == nil && fsync {
		err = unix.Fdatasync(int(l.Fd()))
	}
	return err
}

func (f *floorServer) fetchLocked(c net.Conn, request *kmsg.FetchRequest, out []byte) ([]byte, error) {
	p, l := request.Topics[0].Partitions[0], f.mu.logs[0]
	i, _ := slices.BinarySearch(l.offsets, p.FetchOffset)
	at := l.positions[i]
	n := int(min(int64(p.PartitionMaxBytes), l.size-at))
	// The records are the last field of a v11 response.
	out = (&kmsg.FetchResponse{Version: 11, Topics: []kmsg.FetchResponseTopic{{Topic: f.mu.topic, Partitions: make([]kmsg.FetchResponseTopicPartition, 1)}}}).AppendTo(out)
	binary.BigEndian.PutUint32(out, uint32(len(out)-4+n))
	binary.BigEndian.PutUint32(out[len(out)-4:], uint32(n))
	if secure, ok := c.(*tls.Conn); ok {
		if socket, ok := secure.NetConn().(blockingConn); ok { // several TLS records per segment
			_ = unix.SetsockoptInt(int(socket.Fd()), unix.IPPROTO_TCP, unix.TCP_CORK, 1) // only faster
			defer unix.SetsockoptInt(int(socket.Fd()), unix.IPPROTO_TCP, unix.TCP_CORK, 0)
		}
	}
	if _, err := c.Write(out); err != nil {
		return nil, err
	}
	if socket, ok := c.(blockingConn); ok {
		for end := at + int64(n); at < end; {
			if _, err := unix.Sendfile(int(socket.Fd()), int(l.Fd()), &at, int(end-at)); err != nil && err != unix.EINTR {
				return nil, err
			}
		}
		return out, nil
	}
	out = slices.Grow(out[:0], 256<<10)
	_, err := io.CopyBuffer(c, io.NewSectionReader(l, at, int64(n)), out[:256<<10])
	return out, err
}

// compactLocked does a cleaner's I/O: it reads the log twice, and writes a quarter of it.
func (f *floorServer) compactLocked() error {
	l, buffer := f.mu.logs[0], make([]byte, 256<<10)
	for at := int64(0); at < 2*l.size; at += int64(len(buffer)) {
		n, err := l.ReadAt(buffer, at%l.size)
		if err == nil && at >= l.size*7/4 {
			_, err = l.WriteAt(buffer[:n], at)
		}
		if err != nil && err != io.EOF {
			return err
		}
	}
	return os.WriteFile("data/"+cleanerCheckpoint, fmt.Appendln(nil, f.mu.topic, 0, l.end), 0o644)
}

// decoder reuses one decompressor of each codec's usual Go library.
type decoder struct {
	gzip gzip.Reader
	zstd *zstd.Decoder
	out  [64 << 10]byte
}

func (d *decoder) decompress(batch []byte) (err error) {
	switch records := batch[batchHeader:]; batchCodec(batch) {
	case kgo.CodecGzip:
		if err = d.gzip.Reset(bytes.NewReader(records)); err == nil {
			_, err = d.gzip.WriteTo(io.Discard)
		}
	case kgo.CodecSnappy:
		_, err = s2.Decode(d.out[:], records)
	case kgo.CodecLz4:
		// The client's frames have a header of 7 bytes and one block, whose size has the
		// top bit set if it is stored uncompressed.
		if size := int32(binary.LittleEndian.Uint32(records[7:])); size > 0 {
			_, err = lz4.UncompressBlock(records[11:][:size], d.out[:])
		}
	case kgo.CodecZstd:
		_, err = d.zstd.DecodeAll(records, d.out[:0])
	}
	return err
}
