// Package command carries the administrative requests that Kafka's protocol lacks. A command has
// a name, and JSON as its request and response. It travels in a tagged field of DescribeCluster,
// which Kafka and earlier releases ignore, so it needs no negotiation and no API key.
//
// Clients retry after a lost response, so a command must be idempotent.
package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Tag holds the name, a space and the JSON in a request, and the JSON in a response.
const Tag = wire.ExtensionTag + 110

// MaxRequest bounds the JSON of a request, which a broker receives before it authorizes the sender.
// The largest that cannot be split has a link's key stores, which must also fit into a znode.
const MaxRequest = 960 << 10

// ErrUnsupported means that the broker does not know the command.
var ErrUnsupported = errors.New("the broker does not support this command: it is Apache Kafka or an earlier release")

// Access is what the sender must be allowed on the cluster resource.
type Access int8

// The kinds of access.
const (
	AlterAndAlterConfigs Access = iota
	Alter
	Describe
	ClusterAction // for commands between brokers
)

// Handler serves one command.
type Handler struct {
	Access Access
	// Serve may block. The sender sees the text of its error, and the wire.Code that it wraps.
	Serve func(ctx context.Context, request []byte) ([]byte, error)
}

// Handle returns a Handler that decodes the request and encodes the response.
func Handle[In, Out any](access Access, serve func(context.Context, In) (Out, error)) Handler {
	return Handler{access, func(ctx context.Context, request []byte) ([]byte, error) {
		var in In
		if err := json.Unmarshal(request, &in); err != nil {
			return nil, fmt.Errorf("malformed command: %w", err)
		}
		out, err := serve(ctx, in)
		if err != nil {
			return nil, err
		}
		return json.Marshal(out)
	}}
}

// Error is a broker's rejection of a command.
type Error struct {
	Code    wire.Code
	Message string
}

func (e *Error) Error() string { return e.Message }
func (e *Error) Unwrap() error { return e.Code }

// In returns the command among the tagged fields of a request. name is empty without one.
func In(tags *kmsg.Tags) (name string, request []byte) {
	before, after, _ := bytes.Cut(field(tags), []byte(" "))
	return string(before), after
}

func field(tags *kmsg.Tags) (value []byte) {
	tags.Each(func(tag uint32, v []byte) {
		if tag == Tag {
			value = v
		}
	})
	return value
}

// Sender sends a request to one broker.
type Sender func(context.Context, kmsg.Request) (kmsg.Response, error)

// Call sends a command and decodes the response into out.
func Call(ctx context.Context, send Sender, name string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	if len(body) > MaxRequest { // the broker would close the connection
		return fmt.Errorf("the request for %s has %d bytes; the limit is %d", name, len(body), MaxRequest)
	}
	request := kmsg.NewPtrDescribeClusterRequest()
	request.UnknownTags.Set(Tag, append([]byte(name+" "), body...))
	response, err := send(ctx, request)
	if err != nil {
		return err
	}
	r := response.(*kmsg.DescribeClusterResponse)
	if code := wire.Code(r.ErrorCode); code != wire.None {
		if r.ErrorMessage == nil {
			return code
		}
		return &Error{code, *r.ErrorMessage}
	}
	if body = field(&r.UnknownTags); body == nil {
		return ErrUnsupported
	}
	return json.Unmarshal(body, out)
}

const (
	electionTimeout = 30 * time.Second
	electionBackoff = 200 * time.Millisecond
)

// CallController is Call to the active controller. It retries while the controller is
// unreachable or the handler returns wire.NotController.
func CallController(ctx context.Context, client *kgo.Client, name string, in, out any) error {
	for deadline := time.Now().Add(electionTimeout); ; {
		request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
		cluster, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		unreachable := false
		err = Call(ctx, func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
			if cluster.ControllerID < 0 {
				return nil, wire.NotController
			}
			response, err := client.Broker(int(cluster.ControllerID)).Request(ctx, r)
			unreachable = err != nil
			return response, err
		}, name, in, out)
		if retry := unreachable || errors.Is(err, wire.NotController); !retry || time.Now().After(deadline) {
			return err
		}
		select {
		case <-time.After(electionBackoff):
		case <-ctx.Done():
			return err
		}
	}
}
