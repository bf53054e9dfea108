package acls

import (
	"context"
	"errors"

	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ClusterRights returns what the client may do on the cluster, so that optional requests need not
// be denied. Apache Kafka and earlier releases log one denial if the client lacks Describe.
func ClusterRights(ctx context.Context, k *kgo.Client) (acl.Operations, error) {
	var rights acl.Operations
	err := command.Call(ctx, k.Request, adminreq.RightsCommand, struct{}{}, &rights)
	if !errors.Is(err, command.ErrUnsupported) {
		return rights, err
	}

	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return 0, err
	}
	return acl.Operations(response.ClusterAuthorizedOperations), kerr.ErrorForCode(response.ErrorCode)
}
