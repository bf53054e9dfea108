package ui

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// credentialsOption names where the UI's own credentials are set.
const credentialsOption = "--command-config or ui.command.config"

// aclHelp is no whole command, since that needs an administrator's credentials, which the UI does not know.
const aclHelp = `"barnabas acls add --help" shows how to grant access.`

// problem is an error as the browser shows it.
type problem struct {
	status  int
	Message string `json:"message"`
	Hint    string `json:"hint"` // what to do next
}

func (p *problem) Error() string { return p.Message }

func (p *problem) send(w http.ResponseWriter) { sendJSON(w, p.status, p) }

func invalid(format string, args ...any) error {
	return &problem{status: http.StatusBadRequest, Message: fmt.Sprintf(format, args...)}
}

// isDenial reports whether the brokers' ACLs have denied a request.
func isDenial(err error) bool {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err
	}
	code, fromBroker := errors.AsType[*kerr.Error](err)
	return fromBroker && strings.HasSuffix(code.Message, "AUTHORIZATION_FAILED") || errors.Is(err, wire.ClusterAuthorizationFailed)
}

// explain classifies an error, and returns nil for nil.
func explain(err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok || err == nil {
		return p
	}
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err
	}

	text := operation.ErrorText(err)
	if text == context.DeadlineExceeded.Error() { // a change waits for as long as its request lasts
		text = "Timed out waiting for a response."
	}
	code, fromBroker := errors.AsType[*kerr.Error](err)
	_, isWorded := errors.AsType[*operation.WordedError](err)
	switch {
	case isDenial(err):
		return &problem{http.StatusForbidden, text, "Grant the UI's principal access, or set other credentials with " + credentialsOption + ". " + aclHelp}
	case fromBroker && strings.Contains(code.Message, "SASL"):
		return &problem{http.StatusForbidden, text, "Check the mechanism and credentials in " + credentialsOption + "."}
	case errors.As(err, new(*topics.NotBackedUpError)): // by this status, the page offers to delete without the backup
		return &problem{http.StatusFailedDependency, text, "Try again once the backup works."}
	case code == kerr.UnknownTopicOrPartition:
		return &problem{http.StatusNotFound, "The topic or partition does not exist.", "The Topics page lists those that do."}
	case code == kerr.SecurityDisabled:
		return &problem{http.StatusNotImplemented, "The cluster has no authorizer, so every client may do everything.", "Set authorizer.class.name on the brokers to enforce ACLs."}
	case errors.Is(err, jute.ErrNoNode):
		return &problem{http.StatusNotFound, "The znode does not exist.", "Choose another from the tree."}
	case errors.Is(err, jute.ErrNoAuth):
		return &problem{http.StatusForbidden, "The znode's ACL denies access.", `Run "barnabas ui" with a JAAS Client section in KAFKA_OPTS, or with --zk-tls-config-file.`}
	case fromBroker && code.Retriable:
		return &problem{http.StatusServiceUnavailable, text, "The Overview page shows which brokers and partitions are unavailable."}
	case fromBroker, isWorded:
		return &problem{status: http.StatusBadRequest, Message: text}
	}
	return &problem{http.StatusBadGateway, text, "Check that the brokers are running, that their advertised.listeners are reachable from the UI's host, and that security.protocol in " + credentialsOption + " matches."}
}

// withSilentBrokers names the brokers that hang in a failure of the cluster, whose error may be only that a step ran out of time.
func (s *Server) withSilentBrokers(p *problem) *problem {
	if p.status < http.StatusBadGateway {
		return p
	}
	named := *p
	for _, silent := range s.options.watch.Overdue() {
		if !strings.Contains(named.Message, silent.Broker()) {
			named.Message = fmt.Sprintf("%s (%v)", named.Message, silent)
		}
	}
	return &named
}
