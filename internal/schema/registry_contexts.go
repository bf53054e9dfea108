package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// Each context counts its own ids, and a record does not name its context. The registry chooses one
// by the topic's subject. This file finds out whether that choice may be wrong (invariant 7).

// MayBeDeleted ends the error of Barnabas's registry for an id that a context may once have had.
const MayBeDeleted = "it may have been permanently deleted"

// splitSubject returns a subject's context as :.NAME:, or "" for the default one, and the rest.
func splitSubject(subject string) (prefix, name string) {
	prefix = InContextOf(subject, "")
	return prefix, strings.TrimPrefix(subject, prefix)
}

// InContextOf returns the subject that a reference in a schema of the subject parent names.
func InContextOf(parent, subject string) string {
	if !strings.HasPrefix(parent, ":.") || strings.HasPrefix(subject, ":.") {
		return subject
	}
	context, _, _ := strings.Cut(parent[1:], ":")
	return ":" + context + ":" + subject
}

// addressContext returns :.NAME: if the registry's address ends in /contexts/NAME, or else "".
func addressContext(client *sr.Client) string {
	addresses, _ := client.OptValue(sr.URLs).([]string)
	for _, address := range addresses {
		if _, name, found := strings.Cut(address, "/contexts/"); found {
			return ":." + strings.Trim(name, ":./") + ":"
		}
	}
	return ""
}

// idDoubt is why a record may have been written with another schema than the one found for its id.
type idDoubt struct {
	reason string // "" if there is no doubt
	// isGuess is set if nothing ties that schema to the record's topic, and another context has or had the id too.
	isGuess bool
}

func (r *Registry) doubt(ctx context.Context, key schemaKey, found sr.Schema) idDoubt {
	if key.subject == "" || addressContext(r.client) != "" {
		return idDoubt{}
	}

	ctx, cancel := context.WithTimeout(ctx, registryTimeout)
	defer cancel()
	doubt, err := idOrigin{r.client, key, found}.doubt(sr.WithParams(ctx, sr.ShowDeleted))

	switch {
	case err != nil:
		doubt.reason = fmt.Sprintf("the context of schema %d could not be confirmed: %v", key.id, explain(err))
	case doubt.reason != "":
		doubt.reason += ". To choose a context, end " + URLProperty + " in /contexts/.NAME, or in /contexts/:.: for the default one"
	}
	return doubt
}

// idOrigin asks a registry where an id may come from.
type idOrigin struct {
	client *sr.Client
	schemaKey
	found sr.Schema
}

// unlessRejected drops the error of a registry that lacks a resource, or hides it from this user.
func unlessRejected(err error) error {
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && response.StatusCode < http.StatusInternalServerError {
		return nil
	}
	return err
}

// holders returns the subjects that have the id, in the context that hint selects.
func (o idOrigin) holders(ctx context.Context, hint string) (subjects []string, err error) {
	path := fmt.Sprintf("/schemas/ids/%d/subjects", o.id)
	err = o.client.Do(sr.WithParams(ctx, sr.Subject(hint)), http.MethodGet, path, nil, &subjects)
	return subjects, err
}

func (o idOrigin) doubt(ctx context.Context) (idDoubt, error) {
	holders, err := o.holders(ctx, o.subject)
	if len(holders) == 0 {
		return idDoubt{}, unlessRejected(err)
	}
	chosen, _ := splitSubject(holders[0])
	held := slices.Contains(holders, chosen+o.subject)

	// With one context an id has one meaning, so dead letters and copied records raise no doubt.
	contexts, err := o.contexts(ctx)
	if err != nil || len(contexts) == 1 {
		return idDoubt{}, unlessRejected(err)
	}
	others := slices.DeleteFunc(contexts, func(prefix string) bool { return prefix == chosen })
	rival, err := o.rivalAmong(ctx, others, held)
	if err != nil {
		return idDoubt{}, err
	}

	// A subject that is named after a record may serve any topic, unlike another topic's.
	isShared := func(s string) bool { return !strings.HasSuffix(s, "-key") && !strings.HasSuffix(s, "-value") }
	foreign := fmt.Sprintf("schema %d belongs to %s, and not to %s", o.id, holders[0], o.subject)
	switch isForeign := !held && !slices.ContainsFunc(holders, isShared); {
	case isForeign && rival != "":
		return idDoubt{reason: foreign + ", and " + rival, isGuess: true}, nil
	case isForeign:
		return idDoubt{reason: foreign}, nil
	case rival != "":
		return idDoubt{reason: fmt.Sprintf("schema %d is taken from %s, but %s", o.id, contextName(chosen), rival)}, nil
	}
	return idDoubt{}, nil
}

// rivalAmong prefers a context that has the id to one that may once have had it.
func (o idOrigin) rivalAmong(ctx context.Context, prefixes []string, held bool) (string, error) {
	var former string
	for _, prefix := range prefixes {
		rival, err := o.rivalIn(ctx, prefix, held)
		switch {
		case strings.HasSuffix(rival, MayBeDeleted):
			former = cmp.Or(former, rival)
		case rival != "" || err != nil:
			return rival, err
		}
	}
	return former, nil
}

func contextName(prefix string) string {
	if prefix == "" {
		return "the default context"
	}
	return "the context " + strings.Trim(prefix, ":")
}

// contexts returns the prefixes of all contexts. Barnabas's registry includes the deleted ones.
func (o idOrigin) contexts(ctx context.Context) (prefixes []string, err error) {
	var names []string
	err = o.client.Do(ctx, http.MethodGet, "/contexts", nil, &names)
	for _, name := range names {
		prefixes = append(prefixes, strings.TrimPrefix(":"+name+":", ":.:"))
	}
	return prefixes, err
}

// rivalIn describes another context's claim to the id, or returns "". If the chosen context has
// the id under the topic's subject (held), the other subjects have no claim.
func (o idOrigin) rivalIn(ctx context.Context, prefix string, held bool) (string, error) {
	holders, err := o.holders(ctx, prefix)
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && strings.HasSuffix(response.Message, MayBeDeleted) {
		return fmt.Sprintf("in %s %s", contextName(prefix), MayBeDeleted), nil
	}
	if err != nil || (held && !slices.Contains(holders, prefix+o.subject)) {
		return "", unlessRejected(err)
	}

	// References of one name may lead to different schemas in two contexts.
	rival, err := o.client.SchemaByID(sr.WithParams(ctx, sr.Subject(prefix)), o.id)
	if err != nil || (rival.Schema == o.found.Schema && len(rival.References) == 0) {
		return "", err
	}
	return contextName(prefix) + " has that id too", nil
}
