package api

import (
	"context"
	"errors"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var commandOperations = map[command.Access][]acl.Operation{
	command.AlterAndAlterConfigs: {acl.Alter, acl.AlterConfigs},
	command.Alter:                {acl.Alter},
	command.Describe:             {acl.Describe},
	command.ClusterAction:        {acl.ClusterAction},
}

// servesCommand serves a DescribeCluster request that carries a known command, and reports
// whether it did.
func (b *Broker) servesCommand(q *Request, tags *kmsg.Tags) bool {
	name, request := command.In(tags)
	handler, known := b.Commands[name]
	if !known {
		return false
	}
	r := kmsg.NewPtrDescribeClusterResponse()
	for _, op := range commandOperations[handler.Access] {
		if !b.allowsCluster(q, op) {
			r.ErrorCode = int16(wire.ClusterAuthorizationFailed)
			r.ErrorMessage = text("not authorized: this needs " + op.String() + " on the cluster")
			q.Reply(r)
			return true
		}
	}
	b.background(q, func(ctx context.Context) {
		if response, err := handler.Serve(ctx, request); err != nil {
			code := wire.InvalidRequest
			errors.As(err, &code)
			r.ErrorCode, r.ErrorMessage = int16(code), text(err.Error())
		} else {
			r.UnknownTags.Set(command.Tag, response)
		}
		q.Reply(r)
	})
	return true
}
