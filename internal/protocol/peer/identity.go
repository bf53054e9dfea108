package peer

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrWrongBroker means that a broker's address leads to another broker or cluster, as
// when a pod has inherited the address of another.
var ErrWrongBroker = errors.New("the address belongs to another node")

// Cluster is what the connections from one broker to the others have in common.
type Cluster struct {
	ID string
	// Failed, optional, is called when a connection or request to a broker fails. It must not block.
	Failed func(broker int32)
}

// identityVersion is the first version of ApiVersions that names the intended
// cluster and broker (KIP-1242).
const identityVersion = 5

// handshake reads the versions of a new connection, and verifies its identity if
// Options.Cluster is set.
func (c *Conn) handshake(ctx context.Context, address string) error {
	verify := c.o.Cluster.ID != ""
	if !verify && !c.o.Negotiate {
		return nil
	}
	attempts := []int16{3, 0}
	if verify {
		attempts = []int16{identityVersion, 3, 0}
	}
	versions, used, err := c.negotiate(ctx, attempts)
	if err == nil && verify && used < identityVersion {
		err = c.verifyOlder(ctx, versions)
	}
	if errors.Is(err, ErrWrongBroker) {
		return fmt.Errorf("%s is not broker %d of cluster %s: %w", address, c.o.Broker, c.o.Cluster.ID, err)
	}
	if err == nil && c.o.Negotiate {
		c.versions = versions
	}
	return err
}

// verifyOlder checks a Kafka broker, as far as its APIs and ACLs allow.
func (c *Conn) verifyOlder(ctx context.Context, versions *Versions) error {
	// Unlike Metadata, DescribeCluster never waits for the controller, which may be the caller.
	if versions.Serves(int16(kmsg.DescribeCluster)) {
		var cluster kmsg.DescribeClusterResponse
		if err := c.once(ctx, &kmsg.DescribeClusterRequest{}, &cluster); err != nil {
			return err
		}
		if cluster.ErrorCode == 0 && cluster.ClusterID != c.o.Cluster.ID {
			return fmt.Errorf("%w, of cluster %s", ErrWrongBroker, cluster.ClusterID)
		}
	}
	if !versions.Serves(int16(kmsg.DescribeConfigs)) {
		return nil
	}
	// A broker rejects a request for the configuration of any other.
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: strconv.Itoa(int(c.o.Broker)), ConfigNames: []string{"broker.id"}}
	request := &kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{resource}}
	var configs kmsg.DescribeConfigsResponse
	if err := c.once(ctx, request, &configs); err != nil {
		return err
	}
	if len(configs.Resources) == 1 && wire.Code(configs.Resources[0].ErrorCode) == wire.InvalidRequest {
		return ErrWrongBroker
	}
	return nil
}
