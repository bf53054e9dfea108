package voters

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/quorum"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Silence is the time without contact, or without catching up, after which a member is
// reported as down. A member whose disk hangs still responds to heartbeats.
const Silence = 5 * time.Second

const (
	describeTimeout = 3 * time.Second // longer than an election
	changeTimeout   = 25 * time.Second
	// voterTimeout bounds a broker-only node's connection to one voter.
	voterTimeout = 2 * time.Second
)

// Reject returns the error response to a request that Respond takes.
func Reject(in kmsg.Request, code wire.Code, message string) kmsg.Response {
	switch in.(type) {
	case *kmsg.DescribeQuorumRequest:
		return &kmsg.DescribeQuorumResponse{ErrorCode: int16(code), ErrorMessage: &message}
	case *kmsg.AddRaftVoterRequest:
		return &kmsg.AddRaftVoterResponse{ErrorCode: int16(code), ErrorMessage: &message}
	case *kmsg.RemoveRaftVoterRequest:
		return &kmsg.RemoveRaftVoterResponse{ErrorCode: int16(code), ErrorMessage: &message}
	}
	return &kmsg.DescribeClusterResponse{ErrorCode: int16(code), ErrorMessage: &message, EndpointType: controllerEndpoint, ControllerID: -1}
}

// Respond serves DescribeQuorum, AddRaftVoter, RemoveRaftVoter, or DescribeCluster
// for the controller listener. The caller has authorized the request.
func (s *Service) Respond(ctx context.Context, in kmsg.Request) kmsg.Response {
	if s.local == nil {
		return s.forward(ctx, in)
	}
	switch in := in.(type) {
	case *kmsg.DescribeQuorumRequest:
		return s.describeQuorum(ctx, in)
	case *kmsg.AddRaftVoterRequest:
		return s.addVoter(ctx, in)
	case *kmsg.RemoveRaftVoterRequest:
		return s.removeVoter(ctx, in)
	}
	return s.describeCluster(ctx, in.(*kmsg.DescribeClusterRequest))
}

// connect returns a connection to a controller listener, which dials on first use.
func (s *Service) connect(address string) *peer.Conn {
	return peer.New(peer.Options{Address: peer.FixedAddress(address), ClientID: clientID(s.o.Config),
		Negotiate: true, Timeout: changeTimeout + voterTimeout, MaxResponse: 1 << 20, Dialer: s.credentials.current()})
}

// forward passes a request to a voter. A change that may have been sent is not repeated.
func (s *Service) forward(ctx context.Context, in kmsg.Request) kmsg.Response {
	switch in := in.(type) { // so that a voter of another cluster rejects it (invariant 5)
	case *kmsg.AddRaftVoterRequest:
		in.ClusterID = s.requestedCluster(in.ClusterID)
	case *kmsg.RemoveRaftVoterRequest:
		in.ClusterID = s.requestedCluster(in.ClusterID)
	}
	addresses := s.o.Config.Quorum().Addresses()
	var failures []error
	for _, i := range rand.Perm(len(addresses)) {
		voter := s.connect(addresses[i])
		defer voter.Close()
		connecting, cancel := context.WithTimeout(ctx, voterTimeout)
		_, err := voter.Versions(connecting)
		cancel()
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", addresses[i], err))
			continue
		}
		out, err := voter.Request(ctx, in)
		if err != nil {
			return Reject(in, wire.RequestTimedOut, fmt.Sprintf("no response from the voter at %s: %v", addresses[i], err))
		}
		return out
	}
	return Reject(in, wire.LeaderNotAvailable, fmt.Sprintf("no voter is reachable: %v", errors.Join(failures...)))
}

// describe returns the leader's view. A standalone server is a quorum of one without a Raft log.
func (s *Service) describe(ctx context.Context) (quorum.Status, error) {
	if c := s.o.Config; s.node == nil {
		return quorum.Status{Leader: c.ID(), Members: []quorum.Member{{NodeID: c.ID(), Addr: c.Quorum().Advertised, Voter: true}}}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	status, err := s.node.Describe(ctx)
	if err != nil {
		if waiting := s.Waiting(); waiting != "" {
			err = errors.New(strings.TrimPrefix(waiting, "no leader: "))
		}
		err = fmt.Errorf("node %d has no leader: %w", s.o.Config.ID(), err)
	}
	return status, err
}

// DirectoryID returns a Raft id as Kafka's directory id.
func DirectoryID(raftID uint64) (id wire.UUID) {
	binary.BigEndian.PutUint64(id[8:], raftID)
	return id
}

func (s *Service) describeQuorum(ctx context.Context, in *kmsg.DescribeQuorumRequest) kmsg.Response {
	if len(in.Topics) != 1 || in.Topics[0].Topic != topicname.ClusterMetadata || len(in.Topics[0].Partitions) != 1 || in.Topics[0].Partitions[0].Partition != 0 {
		return Reject(in, wire.UnknownTopicOrPartition, "the quorum has only the partition "+topicname.ClusterMetadata+"-0")
	}
	status, err := s.describe(ctx)
	if err != nil {
		return Reject(in, wire.LeaderNotAvailable, err.Error())
	}

	out := &kmsg.DescribeQuorumResponse{}
	p := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: status.Leader, LeaderEpoch: int32(min(status.Term, math.MaxInt32)), HighWatermark: int64(status.Commit)}
	for _, m := range status.Members {
		if m.NodeID == status.Leader && m.Voter {
			m.LastContact, m.LastCaughtUp, m.Match = time.Now(), time.Now(), max(m.Match, status.Commit)
		}
		replica := kmsg.DescribeQuorumResponseTopicPartitionReplicaState{ReplicaID: m.NodeID, ReplicaDirectoryID: DirectoryID(m.DirectoryID),
			LogEndOffset: int64(m.Match), LastFetchTimestamp: millis(m.LastContact), LastCaughtUpTimestamp: millis(m.LastCaughtUp)}
		if m.Voter {
			p.CurrentVoters = append(p.CurrentVoters, replica)
		} else {
			p.Observers = append(p.Observers, replica)
		}

		host, port, ok := splitAddress(m.Addr)
		if ok && !slices.ContainsFunc(out.Nodes, func(n kmsg.DescribeQuorumResponseNode) bool { return n.NodeID == m.NodeID }) {
			out.Nodes = append(out.Nodes, kmsg.DescribeQuorumResponseNode{NodeID: m.NodeID,
				Listeners: []kmsg.DescribeQuorumResponseNodeListener{{Name: s.o.Config.Quorum().ListenerName, Host: host, Port: port}}})
		}
	}

	out.Topics = []kmsg.DescribeQuorumResponseTopic{{Topic: topicname.ClusterMetadata, Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}}}
	return out
}

func millis(t time.Time) int64 {
	if t.IsZero() {
		return -1
	}
	return t.UnixMilli()
}

func splitAddress(address string) (host string, port uint16, ok bool) {
	host, text, _ := net.SplitHostPort(address)
	n, err := strconv.ParseUint(text, 10, 16)
	return host, uint16(n), err == nil
}

// controllerEndpoint is the endpoint type of DescribeCluster that lists the voters (KIP-919).
const controllerEndpoint = 2

func (s *Service) describeCluster(ctx context.Context, in *kmsg.DescribeClusterRequest) kmsg.Response {
	if in.Version == 0 || in.EndpointType != controllerEndpoint {
		return Reject(in, wire.MismatchedEndpointType, "The request was sent to an endpoint of type CONTROLLER, but we wanted an endpoint of type BROKER")
	}
	out := kmsg.NewPtrDescribeClusterResponse()
	status, err := s.describe(ctx)
	if err == nil {
		out.ClusterID, err = s.readClusterID(ctx)
	}
	if err != nil {
		return Reject(in, wire.LeaderNotAvailable, err.Error())
	}
	out.EndpointType, out.ControllerID = controllerEndpoint, status.Leader
	for _, m := range status.Members {
		if host, port, ok := splitAddress(m.Addr); ok && m.Voter {
			out.Brokers = append(out.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: m.NodeID, Host: host, Port: int32(port)})
		}
	}
	return out
}

// readClusterID returns NewClusterID until the first broker has created the znode.
func (s *Service) readClusterID(ctx context.Context) (string, error) {
	if id := s.clusterID.Load(); id != nil {
		return *id, nil
	}
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	zk, err := s.LocalClient()
	if err != nil {
		return "", err
	}
	defer zk.Close()
	var data []byte
	if err = zk.Start(ctx); err == nil {
		data, _, err = zk.Get(ctx, znode.ClusterIDPath)
	}
	if errors.Is(err, jute.ErrNoNode) {
		return s.o.NewClusterID, nil
	} else if err != nil {
		return "", fmt.Errorf("reading the cluster id: %w", err)
	}
	id, err := znode.DecodeClusterID(data)
	if err == nil {
		s.clusterID.Store(&id)
	}
	return id, err
}

func (s *Service) addVoter(ctx context.Context, in *kmsg.AddRaftVoterRequest) kmsg.Response {
	if len(s.o.Config.Quorum().Bootstrap) == 1 { // after the loss of its disk, that voter would form a second quorum
		return Reject(in, wire.InvalidRequest, "controller.quorum.bootstrap.servers has only one address: restart the voters with a list of all of them")
	}
	v := quorum.Voter{ID: in.VoterID}
	for _, l := range in.Listeners {
		if l.Name == s.o.Config.Quorum().ListenerName && l.Host != "" {
			v.Addr = net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
		}
	}
	if in.TimeoutMillis > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(in.TimeoutMillis)*time.Millisecond)
		defer cancel()
	}
	return s.change(ctx, in, in.ClusterID, func(ctx context.Context, members []quorum.Member) (wire.Code, error) {
		if slices.ContainsFunc(members, func(m quorum.Member) bool { return m.NodeID == v.ID && m.Voter }) {
			return wire.Code(kerr.DuplicateVoter.Code), fmt.Errorf("node %d is already a voter", v.ID)
		}
		return codeOf(s.node.AddVoter(ctx, v))
	})
}

func (s *Service) removeVoter(ctx context.Context, in *kmsg.RemoveRaftVoterRequest) kmsg.Response {
	return s.change(ctx, in, in.ClusterID, func(ctx context.Context, members []quorum.Member) (wire.Code, error) {
		directory := wire.UUID(in.VoterDirectoryID)
		if !slices.ContainsFunc(members, func(m quorum.Member) bool {
			return m.NodeID == in.VoterID && (directory.IsZero() || directory == DirectoryID(m.DirectoryID))
		}) {
			return wire.Code(kerr.VoterNotFound.Code), fmt.Errorf("the quorum has no node %d with the directory id %s", in.VoterID, directory)
		}
		return codeOf(s.node.RemoveVoter(ctx, in.VoterID))
	})
}

// change runs a change of the voters after the checks that both kinds share.
func (s *Service) change(ctx context.Context, in kmsg.Request, clusterID *string, apply func(context.Context, []quorum.Member) (wire.Code, error)) kmsg.Response {
	if s.node == nil {
		return Reject(in, wire.InvalidRequest, "this node is a sole voter: to grow it, start the new voters and restart it with their controller.quorum.voters")
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	status, err := s.describe(ctx)
	if err != nil {
		return Reject(in, wire.LeaderNotAvailable, err.Error())
	}
	if clusterID != nil && *clusterID != "" {
		if own, err := s.readClusterID(ctx); err != nil {
			return Reject(in, wire.LeaderNotAvailable, err.Error())
		} else if own != *clusterID {
			return Reject(in, wire.InconsistentClusterID, fmt.Sprintf("this is the cluster %s, not %.100s", own, *clusterID))
		}
	}
	if code, err := apply(ctx, status.Members); err != nil {
		return Reject(in, code, err.Error())
	}
	s.log.Info("voters changed on request", "request", kmsg.NameForKey(in.Key()))
	return in.ResponseKind()
}

func codeOf(err error) (wire.Code, error) {
	if errors.Is(err, quorum.ErrRejected) {
		return wire.InvalidRequest, err
	}
	return wire.RequestTimedOut, err
}
