package ui

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation/registries"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/schema"
	"barnabas/internal/sys/semaphore"

	"github.com/twmb/franz-go/pkg/sr"
)

// How long the result of looking for the cluster's own registry is used.
const (
	registryFoundFor   = time.Minute
	registryMissingFor = 5 * time.Second
)

// registryTimeout is about how long a broker may be silent. The Watch does not see a registry's connections.
const registryTimeout = 10 * time.Second

// foundRegistry is the cluster's own registry. Holding busy guards the other fields.
type foundRegistry struct {
	busy     semaphore.Semaphore
	registry *schema.Registry
	err      error
	expires  time.Time
}

// registry returns the configured registry, or else the cluster's own, or nil.
func (r *request) registry() (*schema.Registry, error) {
	if r.identity.registry != nil {
		return r.identity.registry, nil
	}
	return r.ownRegistry()
}

// ownRegistry returns the registry that the brokers serve, or nil.
func (r *request) ownRegistry() (registry *schema.Registry, err error) {
	id := r.identity
	err = id.found.busy.Do(r.ctx, func() error {
		if time.Now().After(id.found.expires) {
			var found *schema.Registry
			dial := r.server.options.dial
			props, err := registries.FindVia(r.ctx, r.kafka, id.properties, dial)
			if err == nil {
				found, err = registries.NewVia(withRegistryToken(props, id.idToken), dial)
			}
			if r.ctx.Err() != nil {
				return r.ctx.Err()
			}
			id.found.registry, id.found.err, id.found.expires = found, err, time.Now().Add(registryMissingFor)
			if found != nil {
				id.found.expires = time.Now().Add(registryFoundFor)
			}
		}
		registry = id.found.registry
		return id.found.err
	})
	return registry, err
}

// registryClient is for the pages that show nothing without a registry.
func (r *request) registryClient() (*sr.Client, error) {
	registry, err := r.registry()
	if err != nil {
		return nil, registryProblem(err)
	}
	if registry == nil {
		return nil, &problem{http.StatusNotImplemented, "The cluster serves no schema registry.",
			"Set schema.registry.listen on a broker, or name another registry with --schema-registry or ui.schema.registry.url."}
	}
	return registry.Client(), nil
}

// fromRegistry keeps a page from waiting for a registry that hangs.
func fromRegistry(handle handler) handler {
	return func(r *request) (any, error) {
		if _, err := r.registryClient(); err != nil { // the search has its own time
			return nil, err
		}

		ctx, cancel := context.WithTimeout(r.ctx, registryTimeout+clientconn.NetworkTime(r.kafka))
		defer cancel()
		bounded := *r
		bounded.ctx = ctx
		return handle(&bounded)
	}
}

func isNotFound(err error) bool {
	response, responded := errors.AsType[*sr.ResponseError](err)
	return responded && response.StatusCode == http.StatusNotFound
}

func lacksSubject(err error) bool {
	response, responded := errors.AsType[*sr.ResponseError](err)
	return responded && response.ErrorCode == sr.ErrSubjectNotFound.Code
}

// registryProblem explains the error of a request to the registry, and returns nil for nil.
func registryProblem(err error) error {
	response, responded := errors.AsType[*sr.ResponseError](err)
	switch {
	case err == nil:
		return nil
	case !responded || response.StatusCode >= http.StatusInternalServerError:
		return &problem{http.StatusBadGateway, "Schema registry request failed: " + err.Error(),
			"Check that the registry is running and reachable from the UI's host."}
	case response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden:
		// Not 401, which would ask for the UI's token again.
		return &problem{http.StatusForbidden, "The schema registry denied the request: " + err.Error(),
			"Check the UI's ACLs, or set basic.auth.user.info in --command-config or ui.command.config."}
	case response.ErrorCode == int(catalog.ReferenceExists): // its message has the key of a record in _schemas
		return invalid("Another schema has a reference to a version that this would delete. Delete that schema first.")
	case response.StatusCode == http.StatusNotFound:
		return &problem{http.StatusNotFound, err.Error(), "The Schemas page lists the subjects."}
	}
	return invalid("%s", withoutRequests(err.Error()))
}

// settingRequest is how the cluster's own registry tells a program to change a setting of a subject.
var settingRequest = regexp.MustCompile(`(?:,| with) PUT /config/.+ \{"(\w+)":"?(\w+)"?\}`)

// withoutRequests rewords a registry's advice for a person.
func withoutRequests(message string) string {
	return settingRequest.ReplaceAllString(message, ": set the subject's $1 to $2, through the registry's API.")
}
