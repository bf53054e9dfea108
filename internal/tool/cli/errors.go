package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strings"
	"syscall"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/security/oauth"
	"barnabas/internal/zk/jute"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// javaName returns the Java client's exception class for a code.
func javaName(e *kerr.Error) string {
	var b strings.Builder
	for part := range strings.SplitSeq(e.Message, "_") {
		b.WriteString(part[:1] + strings.ToLower(part[1:]))
	}
	name := b.String()
	switch name {
	case "InvalidConfig":
		name = "InvalidConfiguration"
	case "TopicAlreadyExists":
		name = "TopicExists"
	case "InvalidTopicException":
		name = "InvalidTopic"
	case "RequestTimedOut":
		name = "Timeout"
	case "KafkaStorageError":
		name = "KafkaStorage"
	case "GroupIdNotFound", "NonEmptyGroup":
	}
	return "org.apache.kafka.common.errors." + name + "Exception"
}

// WithClass writes an error as Java's toString of its exception.
func WithClass(err error) string {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return javaName(code) + ": " + ErrorText(err)
	}
	return ErrorText(err)
}

// Cause returns the text of an error, with Java's exception class under the name of Kafka's script.
func (c *Call) Cause(err error) string {
	if c.Script {
		return WithClass(err)
	}
	return ErrorText(err)
}

// Fail is the result of a command whose work failed where Kafka's script exits with 0. Under the
// script's name it returns nil. Otherwise it prints the cause, and the exit status is 1.
func (c *Call) Fail(err error) error {
	switch {
	case err == nil || c.Script:
		return nil
	case !c.printedJSON || errors.Is(err, ErrReported):
		return err
	}
	// Execute would add a second JSON document.
	fmt.Fprintln(c.Err, c.NameCluster(ErrorText(err)))
	c.Hint(err)
	return ErrReported
}

// ErrorText returns the user-facing text of an error.
func ErrorText(err error) string { return operation.ErrorText(err) }

// isOtherServer reports whether the peer closed the connection on the first request,
// as happens with another protocol or security protocol.
func isOtherServer(err error) bool {
	var closed *kgo.ErrFirstReadEOF
	return errors.As(err, &closed)
}

func isConnectionError(err error) bool {
	return clientconn.IsUnreachable(err) || isOtherServer(err) || errors.Is(err, context.DeadlineExceeded)
}

// Retriable reports whether Java's consumer would retry after an error: a retriable
// code, one that rejoining the group fixes, a data loss that the client has already
// handled, or a connection error other than a TLS alert (a "remote error").
func Retriable(err error) bool {
	var code *kerr.Error
	var op *net.OpError
	var lost *kgo.ErrDataLoss
	switch {
	case errors.As(err, &code):
		return code.Retriable || code == kerr.UnknownMemberID || code == kerr.IllegalGeneration
	case errors.As(err, &op) && op.Op == "remote error":
		return false
	}
	return clientconn.IsUnreachable(err) || isOtherServer(err) || kgo.IsRetryableBrokerErr(err) || errors.As(err, &lost) ||
		errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// producers are the commands that only write records.
var producers = []string{"produce", "console-producer", "producer-perf-test"}

// Hint prints advice for an error, if there is any.
func (c *Call) Hint(err error) {
	var next string
	_, brokers := c.Command.Option("bootstrap-server")
	switch {
	case errors.Is(err, oauth.ErrTokenRequest):
		next = "The identity provider has issued no token. Check sasl.oauthbearer.token.endpoint.url, and the client's id, secret and scope."
	case errors.As(err, new(*clientconn.SilentError)):
		next = "Such a broker is frozen, overloaded or cut off. A change that it was sent may still take effect. " + c.suggest("status") + " shows what the others know."
	case clientconn.IsUnreachable(err) && !brokers, errors.Is(err, jute.ErrConnectionLoss):
		next = "Is ZooKeeper running there? \"barnabas zookeeper\" or \"barnabas start\" starts one."
	case (clientconn.IsUnreachable(err) || isOtherServer(err)) && c.reach.hint() != "":
		next = c.reach.hint()
	case errors.Is(err, syscall.ECONNREFUSED):
		next = "Nothing listens there. Start a broker with \"barnabas start\", or name another with --bootstrap-server."
	case clientconn.IsUnanswered(err):
		next = "The broker accepted the connection, but is slow or frozen, or waits for ZooKeeper. A change may still take effect. " +
			"request.timeout.ms in --command-config allows more time."
	case clientconn.IsUnreachable(err):
		next = "Check the host and port of --bootstrap-server, and the broker's advertised.listeners: clients connect to that address after the first response."
	case errors.Is(err, context.DeadlineExceeded):
		next = "The request timed out. Is the broker at --bootstrap-server reachable, and does its security protocol match --command-config?"
	case isOtherServer(err):
		next = "Is that a broker's port, not ZooKeeper's, and does security.protocol in --command-config match it?"
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		next = c.suggest("topics list") + " lists the topics."
	case errors.Is(err, kerr.InvalidReplicationFactor) && strings.Contains(err.Error(), " are down"):
		next = c.suggest("status") + " shows the brokers that are down."
	case errors.Is(err, kerr.InvalidReplicationFactor):
		next = "A topic has at most as many replicas as there are brokers; --replication-factor sets how many."
	case IsBeingDeleted(err):
		next = "The topic is still being deleted, and its name is free once that has finished. " + c.suggest("status") + " shows what a deletion waits for."
	case errors.Is(err, kerr.TopicAlreadyExists):
		next = "--if-not-exists suppresses this error."
	case errors.Is(err, kerr.GroupIDNotFound) && c.Command.Name == "share-groups":
		next = c.suggest("share-groups list") + " lists the share groups."
	case errors.Is(err, kerr.GroupIDNotFound) && (c.Command.Name == "streams-groups" || c.Command.Name == "groups"):
		next = c.suggest("groups list") + " lists the groups and their types."
	case errors.Is(err, kerr.GroupIDNotFound):
		next = c.suggest("consumer-groups list") + " lists the groups. \"barnabas groups\" takes a group of any type."
	case errors.Is(err, kerr.InconsistentGroupProtocol):
		next = c.suggest("groups list") + " shows the group's type. For a share group, use \"barnabas console-share-consumer\"."
	case errors.Is(err, kerr.NonEmptyGroup) && c.Command.Name == "share-groups":
		next = "Stop the group's consumers first; \"barnabas share-groups describe GROUP --members\" shows them."
	case errors.Is(err, kerr.NonEmptyGroup) && c.Command.Name == "groups":
		next = "Stop the group's members first; " + c.suggest("groups describe GROUP --members") + " shows them."
	case errors.Is(err, kerr.NonEmptyGroup):
		next = "Stop the group's consumers first; \"barnabas consumer-groups describe GROUP --members\" shows them."
	case errors.Is(err, kerr.ClusterAuthorizationFailed) && slices.Contains(producers, c.Command.Name):
		// That is how a broker denies a producer id to a principal that may write to no topic.
		next = "The principal may not write to any topic. An administrator allows that with \"barnabas users grant USER --produce TOPIC --bootstrap-server HOST:PORT\"."
	case errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.ClusterAuthorizationFailed), errors.Is(err, kerr.GroupAuthorizationFailed):
		next = "The principal is not authorized. --command-config sets the credentials; an administrator grants access with \"barnabas users grant\" or \"barnabas acls add\"."
	case errors.Is(err, fs.ErrPermission):
		next = "Check the file's permissions. For a broker's files, run the command as the broker's user."
	case errors.Is(err, fs.ErrNotExist):
		next = "Check the file's name."
	}

	if next != "" {
		fmt.Fprintln(c.Err, c.NameCluster(next))
	}
	if note := c.describeDefaultCluster(isConnectionError(err)); note != "" && (isConnectionError(err) || errors.As(err, new(*kerr.Error))) {
		fmt.Fprintln(c.Err, note)
	}
	if runbook := c.runbookFor(err); runbook != "" {
		fmt.Fprintln(c.Err, runbook)
	}
}

// runbookFor is for the outages in which no broker can name its problem.
func (c *Call) runbookFor(err error) string {
	var invalid x509.CertificateInvalidError
	switch {
	case errors.Is(err, oauth.ErrTokenRequest): // it says nothing about the cluster
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "Check this machine's clock. If it is right, follow docs/recover/expired-certificate.md."
	case c.Command.Name == "status" && clientconn.IsUnreachable(err):
		return "If no node of the cluster is left, follow docs/recover/lost-region.md."
	}
	return ""
}

// Errorf returns an error with the text of Kafka's script.
func Errorf(format string, args ...any) error { return operation.Wrapf(nil, format, args...) }

// Wrapf is Errorf with a cause, from which Hint is derived.
func Wrapf(cause error, format string, args ...any) error {
	return operation.Wrapf(cause, format, args...)
}

// ExitError exits with a status other than 1. The error has already been printed.
type ExitError struct{ Code int }

// Error names the status.
func (e *ExitError) Error() string { return fmt.Sprintf("exit status %d", e.Code) }

// IsBeingDeleted reports whether a topic was not created because the deletion of an earlier one has
// not finished. Kafka has no error code for that, so only the message tells.
func IsBeingDeleted(err error) bool {
	return errors.Is(err, kerr.TopicAlreadyExists) && strings.Contains(err.Error(), "is marked for deletion")
}
