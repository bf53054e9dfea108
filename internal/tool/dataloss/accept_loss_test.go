package dataloss

import (
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// lossReply is a broker's response to one request to accept a loss.
type lossReply struct {
	damaged bool
	code    wire.Code
}

// scriptedBroker has the only replica of orders-0. It gives its replies in turn, and repeats the last.
type scriptedBroker struct {
	socket  net.Listener
	replies []lossReply
	asked   atomic.Int32
}

// startScriptedBroker returns the broker's address. Its goroutines end with the test.
func startScriptedBroker(t *testing.T, replies []lossReply) string {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &scriptedBroker{socket: socket, replies: replies}

	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := socket.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { b.serve(conn) })
		}
	})
	t.Cleanup(func() {
		_ = socket.Close()
		serving.Wait()
	})
	return socket.Addr().String()
}

func (b *scriptedBroker) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var size int32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}

		key := kmsg.Key(binary.BigEndian.Uint16(request))
		response := b.respond(key)
		response.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))

		frame := request[4:8:8] // the correlation id
		if response.IsFlexible() && key != kmsg.ApiVersions {
			frame = append(frame, 0) // no tagged fields
		}
		frame = response.AppendTo(frame)
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)); err != nil {
			return
		}
	}
}

func (b *scriptedBroker) respond(key kmsg.Key) kmsg.Response {
	switch key {
	case kmsg.ApiVersions:
		return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
			{ApiKey: kmsg.Produce.Int16(), MaxVersion: 9},
			{ApiKey: kmsg.Metadata.Int16(), MaxVersion: 9},
			{ApiKey: kmsg.DescribeCluster.Int16()},
		}}
	case kmsg.Metadata:
		partition := kmsg.MetadataResponseTopicPartition{Leader: 1, Replicas: []int32{1}}
		return &kmsg.MetadataResponse{
			Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: int32(b.socket.Addr().(*net.TCPAddr).Port)}},
			Topics:  []kmsg.MetadataResponseTopic{{Topic: new("orders"), Partitions: []kmsg.MetadataResponseTopicPartition{partition}}},
		}
	}

	reply := b.replies[min(int(b.asked.Add(1)), len(b.replies))-1]
	body, _ := json.Marshal(adminreq.LossResponse{Damaged: reply.damaged})
	response := &kmsg.DescribeClusterResponse{ErrorCode: int16(reply.code)}
	response.UnknownTags.Set(command.Tag, body)
	return response
}

func TestAcceptLossSucceedsOnlyIfNoBrokerFails(t *testing.T) {
	damaged := lossReply{damaged: true}
	failed := lossReply{code: wire.UnknownServerError}
	for name, c := range map[string]struct {
		replies []lossReply
		want    string // in the output
		fails   bool
	}{
		"the records are dropped": {[]lossReply{damaged, damaged, {}}, "Brokers [1] are dropping", false},
		"the request fails":       {[]lossReply{failed}, "broker 1 did not accept the loss", true},
		"a poll fails":            {[]lossReply{damaged, damaged, failed}, "broker 1 accepted the loss, but did not confirm", true},
	} {
		t.Run(name, func(t *testing.T) {
			address := startScriptedBroker(t, c.replies)
			var out strings.Builder
			call := &cli.Call{Context: t.Context(), Out: &out, Err: &out}
			err := AcceptLossCommand().Execute(call, strings.Fields("--topic orders --partition 0 --offsets 3-4 --bootstrap-server "+address))

			if (err != nil) != c.fails || !strings.Contains(out.String(), c.want) {
				t.Errorf("error = %v, output = %q; want failure = %t and %q", err, out.String(), c.fails, c.want)
			}
		})
	}
}
