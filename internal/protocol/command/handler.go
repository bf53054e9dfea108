package command

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
)

// Resource is a kind of resource that ACLs protect.
type Resource string

// The kinds of resource.
const (
	Cluster         Resource = "cluster"
	Topic           Resource = "topic"
	Group           Resource = "group"
	TransactionalID Resource = "transactional-id"
	DelegationToken Resource = "delegation-token"
	// Team has no ACLs of its own. Its insiders may describe it, and whoever may describe the Cluster.
	Team Resource = "team"
)

// Caller is the sender of a command.
type Caller struct {
	Principal string   // such as "User:alice"
	Groups    []string // of its login, such as "payments"
	Address   string   // host:port
	// MayDescribe reports whether the caller may describe a resource, and logs no denial. The name
	// of the Cluster is ignored. Any goroutine may call it.
	MayDescribe func(kind Resource, name string) bool

	// MayDescribeConfigs is MayDescribe for the configs of a resource.
	MayDescribeConfigs func(kind Resource, name string) bool
	// Confined means that the caller lacks the command's Access, and was admitted only as an insider.
	Confined bool
	// IsInsider reports whether the name of a topic or a group has a team's prefix, and the caller is an
	// insider of that prefix. Like MayDescribe, it logs no denial.
	IsInsider func(name string) bool
	// Other returns the Caller that another client's session would be.
	Other func(principal, host string, groups []string) Caller
}

// SeesInside reports whether the caller is an insider of a topic or a group that no ACL hides from it, or may describe a team.
func (c Caller) SeesInside(kind Resource, name string) bool {
	if kind == Team {
		return c.MayDescribe(kind, name)
	}
	return (kind == Topic || kind == Group) && c.IsInsider(name) && c.MayDescribe(kind, name)
}

// Handler serves one command, and may block. The sender sees the text of its error, and the
// wire.Code that the error wraps.
type Handler func(ctx context.Context, caller Caller, request []byte) (response []byte, err error)

// Handlers are the commands that one broker serves, by name. They are added before it serves requests.
type Handlers map[string]Handler

// Handle is HandleWithCaller for a command that is the same for everyone who has its Access.
func Handle[In, Out any](handlers Handlers, name string, serve func(context.Context, In) (Out, error)) {
	HandleWithCaller(handlers, name, func(ctx context.Context, _ Caller, in In) (Out, error) {
		return serve(ctx, in)
	})
}

// HandleWithCaller adds a handler that decodes the request and encodes the response. It panics
// unless the table has the command, with In as its request.
func HandleWithCaller[In, Out any](handlers Handlers, name string, serve func(context.Context, Caller, In) (Out, error)) {
	spec := Lookup(name)
	if spec == nil || spec.Request != reflect.TypeFor[In]() {
		panic(fmt.Sprintf("command: %s is not defined with the request %v", name, reflect.TypeFor[In]()))
	}
	handlers[name] = func(ctx context.Context, caller Caller, request []byte) ([]byte, error) {
		var in In
		if err := spec.decode(request, &in); err != nil {
			return nil, err
		}
		out, err := serve(ctx, caller, in)
		if err != nil {
			return nil, err
		}
		return json.Marshal(out)
	}
}

func (s *Spec) decode(request []byte, in any) error {
	if err := json.Unmarshal(request, in); err != nil {
		return fmt.Errorf("malformed command: %w", err)
	}
	if !s.Changes {
		return nil
	}
	// The request is well formed, so an unknown field is all that a second pass can find.
	strict := json.NewDecoder(bytes.NewReader(request))
	strict.DisallowUnknownFields()
	if err := strict.Decode(reflect.New(s.Request).Interface()); err != nil {
		return fmt.Errorf("%s was rejected, because this broker's release lacks one of its options: %w", s.Name, err)
	}
	return nil
}
