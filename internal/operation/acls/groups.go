package acls

import (
	"context"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/operation/configs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	groupsClaimKey = "sasl.oauthbearer.groups.claim.name"
	// groupsClaimTimeout keeps a broker that hangs from holding up a command for the sake of a warning.
	groupsClaimTimeout = 3 * time.Second
)

// NoGroupsWarning is for whoever allows a group something, unless [HasGroupsClaim].
const NoGroupsWarning = "an ACL for a Group: principal grants nothing until the brokers have " + groupsClaimKey +
	", and none was seen to have it. For a login with a password or a certificate, use User:NAME"

// HasGroupsClaim reports whether a broker is known to take groups from OAuth tokens. It is false if the
// client may not describe the brokers' configs.
func HasGroupsClaim(ctx context.Context, k kmsg.Requestor) bool {
	ctx, cancel := context.WithTimeout(ctx, groupsClaimTimeout)
	defer cancel()
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	cluster, err := request.RequestWith(ctx, k)
	if err != nil {
		return false
	}

	// The goroutines end with ctx, and the channel has room for all of their results.
	results := make(chan bool, len(cluster.Brokers))
	for _, broker := range cluster.Brokers {
		go func() { results <- brokerHasGroupsClaim(ctx, k, broker.NodeID) }()
	}
	for range cluster.Brokers {
		if <-results {
			return true
		}
	}
	return false
}

func brokerHasGroupsClaim(ctx context.Context, k kmsg.Requestor, id int32) bool {
	described, _ := configs.Describe(ctx, k, configs.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(id))})
	for _, c := range described {
		// The key may begin with a listener, and a broker may hide the value of such a key.
		isSet := c.IsSensitive || c.Value != nil && strings.TrimSpace(*c.Value) != ""
		if strings.HasSuffix(c.Name, groupsClaimKey) && isSet {
			return true
		}
	}
	return false
}
