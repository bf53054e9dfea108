package api

import (
	"fmt"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 60, Name: "DescribeCluster", Min: 0, Max: 2,
	MaxFrame: command.MaxRequest + 64<<10, Expansion: 32, // a command's JSON is decoded too
	Versions: []string{
		"brokers, controller, cluster id, authorized operations (KIP-700)",
		"endpoint type: brokers or controllers (KIP-919)",
		"fenced brokers: those that are down and have replicas (KIP-1073)",
	},
	Access: needs(acl.Describe, acl.Cluster).note("only for authorized operations and Barnabas's commands").
		and(acl.Describe, acl.Topic).note("only for `barnabas why`").
		and(acl.Alter, acl.Cluster).note("commands").and(acl.AlterConfigs, acl.Cluster).note("mirror").
		and(acl.DescribeConfigs, acl.Cluster).note("clients").
		and(acl.Delete, acl.Topic).note("accept-loss").
		and(acl.ClusterAction, acl.Cluster).note("between brokers"),
	Handle: handleDescribeCluster,
})

func handleDescribeCluster(b *Broker, q *Request) {
	var in kmsg.DescribeClusterRequest
	in.Default()
	if !q.Decode(&in) || b.servesCommand(q, &in.UnknownTags) {
		return
	}

	r := kmsg.NewPtrDescribeClusterResponse()
	reject := func(c wire.Code, message string) {
		r.ErrorCode, r.ErrorMessage, r.ControllerID = int16(c), &message, -1
		q.Reply(r)
	}
	switch in.EndpointType {
	case 1:
	case 2:
		reject(wire.MismatchedEndpointType, "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER")
		return
	default:
		reject(wire.UnsupportedEndpointType, fmt.Sprintf("Unsupported endpoint type %d", in.EndpointType))
		return
	}

	c := b.Metadata.Cluster()
	r.ClusterID, r.ControllerID = b.ClusterID, c.ControllerID
	r.ClusterAuthorizedOperations = noOperations
	if in.IncludeClusterAuthorizedOperations {
		r.ClusterAuthorizedOperations = b.clusterOperations(q)
	}

	for _, broker := range c.Brokers {
		if e := broker.Endpoint(q.Conn.Listener); e != nil {
			r.Brokers = append(r.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: broker.ID, Host: e.Host, Port: e.Port, Rack: broker.Rack})
		}
	}
	if in.IncludeFencedBrokers {
		for _, broker := range b.Metadata.Fenced(c) {
			fenced := kmsg.DescribeClusterResponseBroker{NodeID: broker.ID, Port: -1, Rack: broker.Rack, IsFenced: true}
			if e := broker.Endpoint(q.Conn.Listener); e != nil {
				fenced.Host, fenced.Port = e.Host, e.Port
			}
			r.Brokers = append(r.Brokers, fenced)
		}
	}

	in.UnknownTags.Each(func(tag uint32, _ []byte) {
		if tag == wire.RegistryTag && b.Registry != nil {
			r.UnknownTags.Set(tag, []byte(b.Registry.URL()))
		}
	})
	q.Reply(r)
}
