package group

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/topic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// faultyBroker has topic t, whose partitions have offsets 0 to 100 and match every time at 40, and
// the empty group g, which has committed 10 in each. Its faults apply to the last partition.
type faultyBroker struct {
	listener net.Listener
	mu       struct {
		sync.Mutex
		faults
		committed map[int32]int64
	}
}

type faults struct {
	failedSearches  int // how many searches by time fail before one succeeds
	endOffset       wire.Code
	committedOffset wire.Code
	describeGroup   wire.Code
}

const lastPartition = 1

func startFaultyBroker(t *testing.T, f faults) *faultyBroker {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &faultyBroker{listener: listener}
	b.mu.faults = f
	b.mu.committed = map[int32]int64{0: 10, lastPartition: 10}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { b.serve(conn) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		serving.Wait()
	})
	return b
}

// serve handles only versions without tagged fields, and ApiVersions.
func (b *faultyBroker) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var size int32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		request := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		request.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		body := frame[10+binary.BigEndian.Uint16(frame[8:]):]
		if !request.IsFlexible() && request.ReadFrom(body) != nil {
			return
		}
		response := b.respond(request)
		response.SetVersion(request.GetVersion())
		out := response.AppendTo(bytes.Clone(frame[4:8]))
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(out))), out...)); err != nil {
			return
		}
	}
}

func (b *faultyBroker) respond(request kmsg.Request) kmsg.Response {
	b.mu.Lock()
	defer b.mu.Unlock()
	port := int32(b.listener.Addr().(*net.TCPAddr).Port)
	switch in := request.(type) {
	case *kmsg.MetadataRequest:
		partitions := []kmsg.MetadataResponseTopicPartition{{Partition: 0}, {Partition: lastPartition}}
		return &kmsg.MetadataResponse{
			Brokers: []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: port}},
			Topics:  []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: partitions}},
		}
	case *kmsg.FindCoordinatorRequest:
		return &kmsg.FindCoordinatorResponse{Host: "127.0.0.1", Port: port}
	case *kmsg.DescribeGroupsRequest:
		group := kmsg.DescribeGroupsResponseGroup{Group: "g", State: "Empty", ErrorCode: int16(b.mu.describeGroup)}
		return &kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{group}}
	case *kmsg.OffsetFetchRequest:
		partitions := []kmsg.OffsetFetchResponseTopicPartition{{Offset: 10}, {Partition: lastPartition, Offset: 10}}
		if code := b.mu.committedOffset; code != wire.None {
			partitions[lastPartition].Offset = -1
			partitions[lastPartition].ErrorCode = int16(code)
		}
		return &kmsg.OffsetFetchResponse{Topics: []kmsg.OffsetFetchResponseTopic{{Topic: "t", Partitions: partitions}}}
	case *kmsg.OffsetCommitRequest:
		topic := kmsg.OffsetCommitResponseTopic{Topic: "t"}
		for _, p := range in.Topics[0].Partitions {
			b.mu.committed[p.Partition] = p.Offset
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition})
		}
		return &kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{topic}}
	case *kmsg.ListOffsetsRequest:
		topic := kmsg.ListOffsetsResponseTopic{Topic: "t"}
		for _, p := range in.Topics[0].Partitions {
			topic.Partitions = append(topic.Partitions, b.listLocked(p))
		}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}
	}
	versions := &kmsg.ApiVersionsResponse{}
	for key, version := range map[kmsg.Key]int16{
		kmsg.Metadata: 4, kmsg.FindCoordinator: 2, kmsg.DescribeGroups: 4, kmsg.OffsetFetch: 5,
		kmsg.OffsetCommit: 7, kmsg.ListOffsets: 5, kmsg.ApiVersions: 3,
	} {
		versions.ApiKeys = append(versions.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
	}
	return versions
}

func (b *faultyBroker) listLocked(p kmsg.ListOffsetsRequestTopicPartition) kmsg.ListOffsetsResponseTopicPartition {
	result := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Timestamp: -1, Offset: -1}
	faulty := p.Partition == lastPartition
	switch {
	case p.Timestamp == -2:
		result.Offset = 0
	case p.Timestamp == -1 && faulty && b.mu.endOffset != wire.None:
		result.ErrorCode = int16(b.mu.endOffset)
	case p.Timestamp == -1:
		result.Offset = 100
	case faulty && b.mu.failedSearches > 0:
		b.mu.failedSearches--
		result.ErrorCode = int16(wire.KafkaStorageError)
	default:
		result.Offset = 40
		result.Timestamp = p.Timestamp
	}
	return result
}

func TestAnErrorIsNeverTakenForAnEmptyPartitionOrGroup(t *testing.T) {
	const (
		reset  = "--group g --reset-offsets --execute "
		toTime = reset + "--topic t --to-datetime 2024-01-01T00:00:00.000"
	)
	for _, c := range []struct {
		command   *cli.Command
		args      string
		faults    faults
		fails     bool
		prints    string
		committed int64
	}{
		{ConsumerGroupsCommand(), toTime, faults{failedSearches: 2}, false, "g t 1 40", 40},
		{ConsumerGroupsCommand(), toTime, faults{failedSearches: 99}, true, `topic "t", partition 1`, 10},
		{ConsumerGroupsCommand(), reset + "--topic t --by-duration PT1H", faults{failedSearches: 99}, true, "partition 1", 10},
		{ConsumerGroupsCommand(), reset + "--topic t --to-current", faults{committedOffset: wire.UnknownServerError}, true, "t-1", 10},
		{ConsumerGroupsCommand(), reset + "--all-topics --to-latest", faults{committedOffset: wire.UnknownServerError}, true, "t-1", 10},
		{ConsumerGroupsCommand(), reset + "--topic t --to-latest", faults{describeGroup: wire.UnknownServerError}, true, "unexpected error", 10},
		{ConsumerGroupsCommand(), "--group g --describe", faults{committedOffset: wire.UnknownServerError}, true, "t-1", 10},
		{ConsumerGroupsCommand(), "--group g --describe --totals", faults{}, false, "g (all) 180", 10},
		{ConsumerGroupsCommand(), "--group g --describe --totals", faults{endOffset: wire.KafkaStorageError}, false, "g t - g (all) -", 10},
		{topic.GetOffsetsCommand(), "--topic t --time 5", faults{failedSearches: 2}, false, "t:0:40 t:1:40", 10},
		{topic.GetOffsetsCommand(), "--topic t --time 5", faults{failedSearches: 99}, true, "t:0:40 The offset of t-1 is unknown", 10},
	} {
		t.Run(c.args, func(t *testing.T) {
			t.Parallel()
			b := startFaultyBroker(t, c.faults)
			args, err := c.command.Parse(strings.Fields(c.args + " --bootstrap-server " + b.listener.Addr().String()))
			if err != nil {
				t.Fatal(err)
			}
			var out bytes.Buffer
			err = c.command.Run(&cli.Call{Context: t.Context(), Command: c.command, Args: args, Out: &out, Err: &out})
			if err != nil {
				out.WriteString(err.Error())
			}
			if (err != nil) != c.fails || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), c.prints) {
				t.Errorf("error = %v, output = %q; want a failure: %t, and %q", err, &out, c.fails, c.prints)
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			if b.mu.committed[0] != c.committed || b.mu.committed[lastPartition] != c.committed {
				t.Errorf("committed %v, want %d", b.mu.committed, c.committed)
			}
		})
	}
}
