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

// NoGroupsWarning is for whoever allows a group something, if [LacksGroupsClaim].
const NoGroupsWarning = "an ACL for a Group: principal grants nothing until the brokers have " + groupsClaimKey +
	", and none has it. For a login with a password or a certificate, use User:NAME"

// LacksGroupsClaim reports whether it is known that no broker takes groups from OAuth tokens. It is
// false if a broker does not respond, or if the client may not describe its configs.
func LacksGroupsClaim(ctx context.Context, k kmsg.Requestor) bool {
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
		go func() { results <- brokerLacksGroupsClaim(ctx, k, broker.NodeID) }()
	}
	for range cluster.Brokers {
		if !<-results {
			return false
		}
	}
	return true
}

func brokerLacksGroupsClaim(ctx context.Context, k kmsg.Requestor, id int32) bool {
	described, err := configs.Describe(ctx, k, configs.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(id))})
	if err != nil {
		return false
	}

	var listsClaim, hasOAuth bool
	for _, c := range described {
		var value string
		if c.Value != nil {
			value = strings.TrimSpace(*c.Value)
		}

		// A key may begin with a listener, and a broker may hide the value of such a key.
		switch {
		case strings.HasSuffix(c.Name, groupsClaimKey):
			if c.IsSensitive || value != "" {
				return false
			}
			listsClaim = true
		case strings.HasSuffix(c.Name, "sasl.enabled.mechanisms"):
			hasOAuth = hasOAuth || c.IsSensitive || strings.Contains(value, "OAUTHBEARER")
		}
	}

	// Kafka does not list the claim even if it is set.
	return listsClaim || !hasOAuth
}
