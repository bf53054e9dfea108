package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"barnabas/internal/registry/catalog"
	"barnabas/internal/security"
	"barnabas/internal/sys/audit"
)

// changes reports whether a route is audited. A new one is, unless it says that it only reads.
func (r *route) changes() bool { return r.method != http.MethodGet && r.traits&(static|onlyReads) == 0 }

func actorOf(request *http.Request, user security.User) audit.Actor {
	return audit.Actor{Principal: user.Principal, Name: user.Name, Address: request.RemoteAddr, Listener: "schema-registry", ClientID: request.UserAgent()}
}

type runFunc = func(context.Context, operation) (any, error)

// audited adds an audit event to run. Serializers register their schemas again whenever they start,
// so a success that wrote nothing has no event.
func (r *Registry) audited(run runFunc, actor audit.Actor, route *route, c *call) runFunc {
	return func(ctx context.Context, op operation) (any, error) {
		var writes atomic.Bool
		decide := op.decide
		op.decide = func(q *catalog.Request) (any, error) {
			response, err := decide(q)
			if len(q.Records) > 0 {
				writes.Store(true)
			}
			return response, err
		}
		response, err := run(ctx, op)
		if err != nil || writes.Load() {
			r.o.Audit.Record(c.auditEvent(actor, route, response, err))
		}
		return response, err
	}
}

func (c *call) auditEvent(actor audit.Actor, route *route, response any, err error) audit.Event {
	e := audit.Event{
		Actor: actor, Action: route.method + " /" + route.path, ResourceType: "subject", Resource: c.subject,
		Values: c.auditValues(route, response),
	}
	switch {
	case c.name != "":
		e.ResourceType = "context"
		e.Resource = c.name
	case c.subject == "":
		e.ResourceType = "registry"
	}
	e.Outcome, e.Error = outcomeOf(err)
	if err == nil && route.traits&takesSchema != 0 {
		e.Values = append(e.Values, registeredAs(response)...)
	}
	return e
}

func outcomeOf(err error) (outcome audit.Outcome, code string) {
	if err == nil {
		return audit.Success, ""
	}
	e, ok := errors.AsType[*catalog.Error](err)
	if !ok {
		e = &catalog.Error{Code: catalog.Timeout}
	}
	code = fmt.Sprint(int(e.Code))
	switch status := e.Code.Status(); {
	case status == http.StatusForbidden:
		return audit.Denied, code
	case status >= http.StatusInternalServerError:
		return audit.Unknown, code
	}
	return audit.Failed, code
}

// auditValues leaves out schemas, metadata and rules, whose parameters can be the keys of an encryption.
func (c *call) auditValues(route *route, response any) (values []audit.Value) {
	if c.version != 0 {
		values = append(values, audit.Value{Name: "version", Text: c.auditedVersion(response)})
	}
	for _, name := range []string{"permanent", "force", "recursive"} {
		if c.flag(name) {
			values = append(values, audit.Value{Name: name, Text: "true"})
		}
	}

	if route.traits&takesCopy != 0 {
		source := c.copy.Source
		if strings.Contains(source, "@") { // a URL with credentials
			source = audit.Hidden
		}
		values = append(values,
			audit.Value{Name: "source", Text: source},
			audit.Value{Name: "versions", Text: fmt.Sprint(len(c.copy.Versions))},
			audit.Value{Name: "cutover", Text: fmt.Sprint(c.copy.Cutover)})
	}

	if route.traits&takesSettings == 0 {
		return values
	}
	for _, name := range slices.Sorted(maps.Keys(c.settings)) {
		var setting any
		_ = json.Unmarshal(c.settings[name], &setting) // the body was valid
		switch setting.(type) {
		case map[string]any, []any:
			setting = audit.Hidden
		}
		values = append(values, audit.Value{Name: name, Text: fmt.Sprint(setting)})
	}
	return values
}

// auditedVersion replaces "latest" with the number in the response to a deletion, if there is one.
func (c *call) auditedVersion(response any) string {
	if c.version != catalog.Latest {
		return fmt.Sprint(c.version)
	}
	if deleted, ok := response.(int); ok && deleted > 0 {
		return fmt.Sprint(deleted)
	}
	return "latest"
}

// registeredAs returns the id and the version in the response to a registration.
func registeredAs(response any) (values []audit.Value) {
	var registered struct{ ID, Version int }
	encoded, _ := json.Marshal(response) // it is about to be sent
	if json.Unmarshal(encoded, &registered) != nil {
		return nil
	}
	values = append(values, audit.Value{Name: "id", Text: fmt.Sprint(registered.ID)})
	if registered.Version > 0 {
		values = append(values, audit.Value{Name: "version", Text: fmt.Sprint(registered.Version)})
	}
	return values
}
