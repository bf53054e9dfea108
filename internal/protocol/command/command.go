package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Tag holds the name with its version, a space and the JSON in a request, and the JSON in a response.
const Tag = wire.ExtensionTag + 110

// MaxRequest bounds the JSON of a request, which a broker receives before it authorizes the sender.
// The largest that cannot be split has a link's key stores, which must also fit into a znode.
const MaxRequest = 960 << 10

// ErrUnsupported means that the broker does not know the command.
var ErrUnsupported = errors.New("the broker does not support this command: it is Apache Kafka or an earlier release")

// LacksAPI reports whether a broker does not have the API that was called. kgo exports no error for it.
func LacksAPI(err error) bool {
	if err == nil {
		return false
	}
	text := err.Error()
	return errors.Is(err, kerr.UnsupportedVersion) || strings.Contains(text, "broker is too old") ||
		strings.Contains(text, "request key is unknown")
}

// Error is a broker's rejection of a command.
type Error struct {
	Code    wire.Code
	Message string
}

func (e *Error) Error() string { return e.Message }
func (e *Error) Unwrap() error { return e.Code }

// In returns the command among the tagged fields of a request. spec is nil if there is none, or
// if this release does not know the command or its version.
func In(tags *kmsg.Tags) (spec *Spec, request []byte) {
	label, request, _ := bytes.Cut(field(tags), []byte(" "))
	name, version := parseLabel(string(label))
	spec = Lookup(name)
	if spec == nil || version < 1 || version > spec.Version {
		return nil, nil
	}
	return spec, request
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

// Call sends a command and decodes the response into out. It returns ErrUnsupported if the broker
// does not know the command, or an option that is set in the request. Nothing has changed then.
func Call(ctx context.Context, send Sender, name string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	if len(body) > MaxRequest { // the broker would close the connection
		return fmt.Errorf("the request for %s has %d bytes; the limit is %d", name, len(body), MaxRequest)
	}

	needed := newestOption(name, in)
	request := kmsg.NewPtrDescribeClusterRequest()
	request.UnknownTags.Set(Tag, append([]byte(formatLabel(name, needed.Since)+" "), body...))
	response, err := send(ctx, request)
	if LacksAPI(err) { // Kafka before 2.8
		return fmt.Errorf("%w (%w)", ErrUnsupported, err)
	}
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

	body = field(&r.UnknownTags)
	switch {
	case body != nil:
		return json.Unmarshal(body, out)
	case needed.Since > 1:
		return fmt.Errorf("%s with the option %s: %w", name, needed.Path, ErrUnsupported)
	}
	return ErrUnsupported
}
