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
// be denied. Apache Kafka logs one denial if the client lacks Describe.
func ClusterRights(ctx context.Context, k *kgo.Client) (acl.Operations, error) {
	rights, _, err := ReportedClusterRights(ctx, k)
	return rights, err
}

// ReportedClusterRights is ClusterRights that also says whether the result is complete. Apache Kafka
// reports no rights to a client that lacks Describe, whichever others it has.
func ReportedClusterRights(ctx context.Context, k *kgo.Client) (rights acl.Operations, complete bool, err error) {
	err = command.Call(ctx, k.Request, adminreq.RightsCommand, struct{}{}, &rights)
	if !errors.Is(err, command.ErrUnsupported) {
		return rights, err == nil, err
	}

	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return 0, false, err
	}

	rights = acl.Operations(response.ClusterAuthorizedOperations)
	err = kerr.ErrorForCode(response.ErrorCode)
	return rights, err == nil && rights > 0, err
}
