package acls

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation"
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

// CheckTopics fails if a broker reports that the client may not perform an operation on one of the topics.
// Brokers decide each topic of a request by itself, so a change that must not be partial asks this first.
// A broker before Kafka 2.3 reports no rights, so there it finds only the topics that the client may not describe.
func CheckTopics(ctx context.Context, k kmsg.Requestor, op acl.Operation, names ...string) error {
	if len(names) == 0 { // the request would be for all topics
		return nil
	}

	request := kmsg.NewPtrMetadataRequest()
	request.IncludeTopicAuthorizedOperations = true
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return err
	}

	var denied []string
	for _, t := range response.Topics {
		isHidden := t.ErrorCode == kerr.TopicAuthorizationFailed.Code
		lacksRight := t.AuthorizedOperations > 0 && !acl.Operations(t.AuthorizedOperations).Has(op)
		if t.Topic != nil && (isHidden || lacksRight) {
			denied = append(denied, "the topic "+*t.Topic)
		}
	}
	if len(denied) == 0 {
		return nil
	}
	slices.Sort(denied)
	message := fmt.Sprintf("Not authorized: this needs %s on %s.", op, strings.Join(denied, " and "))
	return operation.WithMessage(kerr.TopicAuthorizationFailed, message)
}
