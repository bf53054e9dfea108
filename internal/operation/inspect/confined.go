package inspect

import (
	"context"
	"slices"

	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// IsConfined reports whether the caller is known to lack one of these rights on the cluster, and so is served
// at most as a team's insider. A request that needs them would only add a denial to the broker's log.
func IsConfined(ctx context.Context, broker kmsg.Requestor, needed ...acl.Operation) bool {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()

	var rights acl.Operations
	err := command.Call(ctx, broker.Request, adminreq.RightsCommand, struct{}{}, &rights)
	return err == nil && slices.ContainsFunc(needed, func(op acl.Operation) bool { return !rights.Has(op) })
}
