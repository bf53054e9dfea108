package moves

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// mockLeader is broker 1, as far as a request for its problems needs it.
type mockLeader struct {
	kafka, older, hangs bool
	code                wire.Code
	findings            []survey.Finding
}

func (l mockLeader) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go l.serve(server)
	return client, nil
}

func (l mockLeader) serve(conn net.Conn) {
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
		if l.hangs && key == kmsg.DescribeCluster {
			continue
		}
		response := l.respond(key)
		response.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))

		header := request[4:8] // the correlation id
		if response.IsFlexible() && key != kmsg.ApiVersions {
			header = append(header, 0)
		}
		body := response.AppendTo(header)
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
			return
		}
	}
}

func (l mockLeader) respond(key kmsg.Key) kmsg.Response {
	switch key {
	case kmsg.ApiVersions:
		r := kmsg.NewPtrApiVersionsResponse()
		for _, key := range []kmsg.Key{kmsg.ApiVersions, kmsg.Metadata, kmsg.DescribeCluster} {
			r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: key.Request().MaxVersion()})
		}
		if !l.kafka {
			r.UnknownTags.Set(wire.ExtensionTag, []byte{wire.ExtensionLevel})
		}
		return r
	case kmsg.Metadata:
		return &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "mock", Port: 1}}}
	}

	r := &kmsg.DescribeClusterResponse{ErrorCode: int16(l.code)}
	if !l.older {
		body, _ := json.Marshal(map[string]any{"findings": l.findings})
		r.UnknownTags.Set(command.Tag, body)
	}
	return r
}

// checkRemoval checks a plan that removes one replica of orders-1. Broker 1 leads, 2 is in sync, 3 lags, and 4 is dead.
func (l mockLeader) checkRemoval(t *testing.T, removed int32, status *mover.Status) error {
	k, err := kgo.NewClient(kgo.SeedBrokers("mock:1"), kgo.Dialer(l.dial), kgo.DisableClientMetrics())
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()

	replicas := []int32{1, 2, 3, 4}
	move := balance.Move{Topic: "orders", Partition: 1, From: replicas, To: balance.Without(replicas, []int32{removed})}
	cluster := &balance.Cluster{
		Brokers:    []balance.Broker{{ID: 1, Alive: true}, {ID: 2, Alive: true}, {ID: 3, Alive: true}, {ID: 4}},
		Partitions: []balance.Partition{{TopicPartition: move.TopicPartition(), Leader: 1, Replicas: replicas, ISR: []int32{1, 2}}},
	}
	return checkKeepsOlderRecords(t.Context(), mover.Client{Kafka: k}, cluster, status, &balance.Plan{Moves: []balance.Move{move}})
}

func TestAPlanKeepsTheFollowersOfALeaderThatLacksOlderRecords(t *testing.T) {
	reports := func(code problem.Code, resource problem.Resource, cause string) mockLeader {
		return mockLeader{findings: []survey.Finding{{Code: code, Resource: resource, Cause: cause}}}
	}
	lacks := func(topic, partition string) mockLeader {
		return reports("leader-lacks-older-records", problem.Topic(topic), "broker 1 leads "+partition+" from offset 6 on")
	}
	timesOut := func(check string) mockLeader {
		return reports("check-failed", problem.Node(1), "broker 1 could not check "+check+": it timed out")
	}
	suspects := func(broker string) *mover.Status {
		return &mover.Status{Problems: []string{"broker " + broker + " is suspect: its disk hangs"}}
	}
	warns, silenced := lacks("orders", "orders-1"), lacks("orders", "orders-1")
	silenced.findings[0].Silenced = true

	const onlyCopy, noResponse = "may remove their only copy", "broker 1 leads orders-1, but did not respond"
	for name, c := range map[string]struct {
		leader  mockLeader
		removed int32
		status  *mover.Status
		want    string // part of the error
	}{
		"an in-sync follower":      {warns, 2, nil, onlyCopy},
		"a lagging follower":       {warns, 3, nil, onlyCopy},
		"a dead follower":          {warns, 4, nil, ""},
		"the leader":               {warns, 1, nil, ""},
		"no warning":               {mockLeader{}, 2, nil, ""},
		"a silenced warning":       {silenced, 2, nil, ""},
		"another topic":            {lacks("other", "other-1"), 2, nil, ""},
		"another partition":        {lacks("orders", "orders-10"), 2, nil, ""},
		"an unknown partition":     {lacks("orders", "(hidden)"), 2, nil, onlyCopy},
		"a hung leader":            {mockLeader{hangs: true}, 2, suspects("10"), noResponse},
		"a hung suspect":           {mockLeader{hangs: true}, 2, suspects("1"), ""},
		"a suspect that warns":     {warns, 2, suspects("1"), onlyCopy},
		"an error":                 {mockLeader{code: wire.UnknownServerError}, 2, nil, noResponse},
		"the check times out":      {timesOut("its log start offsets"), 2, nil, noResponse},
		"another check times out":  {timesOut("its OAuth keys"), 2, nil, ""},
		"Kafka":                    {mockLeader{kafka: true, hangs: true}, 2, nil, ""},
		"an earlier release":       {mockLeader{older: true}, 2, nil, ""},
		"a request that is denied": {mockLeader{code: wire.ClusterAuthorizationFailed}, 2, nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				switch err := c.leader.checkRemoval(t, c.removed, c.status); {
				case c.want == "" && err != nil:
					t.Errorf("error = %v, want none", err)
				case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
					t.Errorf("error = %v, want one with %q", err, c.want)
				}
			})
		})
	}
}
