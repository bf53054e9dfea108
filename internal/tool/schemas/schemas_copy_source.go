package schemas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"barnabas/internal/registry/catalog"
	"barnabas/internal/schema"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/sr"
)

const (
	// sourceReaders hide a hosted registry's latency without exhausting its rate limit.
	sourceReaders = 4
	// sourceAttempts wait about half a minute in all, each twice as long as the one before.
	sourceAttempts = 9
	sourceBackoff  = 125 * time.Millisecond
)

// schemaSource is what another registry has. It is read with the oldest routes of Confluent's API,
// which every compatible registry serves.
type schemaSource struct {
	name   string // its URL, without credentials
	client *sr.Client

	subjects []string                // in order
	versions []catalog.CopiedVersion // in order of id, so that imports usually come first
	settings []catalog.CopiedSettings
	warnings []string
}

// openSchemaSource never uses the properties of the target, whose password the source must not see.
func openSchemaSource(address, propertiesFile string) (*schemaSource, error) {
	props, err := cli.ReadProperties(propertiesFile)
	if err != nil {
		return nil, err
	}
	props[schema.URLProperty] = address
	registry, err := schema.NewRegistry(props)
	if err != nil {
		return nil, fmt.Errorf("--from: %w", err)
	}
	if registry == nil {
		return nil, cli.Usage("Name the registry to copy from with --from URL.")
	}
	first, _ := url.Parse(strings.Fields(strings.ReplaceAll(address, ",", " "))[0]) // NewRegistry has checked it
	name := url.URL{Scheme: first.Scheme, Host: first.Host, Path: strings.TrimSuffix(first.Path, "/")}
	return &schemaSource{name: name.String(), client: registry.Client()}, nil
}

func hasStatus(err error, statuses ...int) bool {
	response, ok := errors.AsType[*sr.ResponseError](err)
	return ok && slices.Contains(statuses, response.StatusCode)
}

// get retries while the source is throttling or briefly unavailable.
func (s *schemaSource) get(ctx context.Context, path string, query url.Values, into any) error {
	for attempt := 1; ; attempt++ {
		bounded, cancel := context.WithTimeout(sr.WithParams(ctx, sr.RawParams(query)), registryTimeout)
		err := s.client.Do(bounded, http.MethodGet, path, nil, into)
		cancel()
		if !mayPass(err) || attempt == sourceAttempts {
			return s.explain(path, err)
		}
		pacing.Sleep(ctx, sourceBackoff<<(attempt-1)) // the next request reports an interruption
	}
}

// mayPass includes the status 500, which Confluent's registry gives for a timeout of its store.
func mayPass(err error) bool {
	cutOff := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	return cutOff || hasStatus(err, http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout)
}

func (s *schemaSource) explain(path string, err error) error {
	response, responded := errors.AsType[*sr.ResponseError](err)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled):
		return err
	case !responded: // not wrapped, because the hints for a failed connection are about brokers
		return fmt.Errorf("cannot read the schema registry at --from %s: %v", s.name, err)
	case response.StatusCode == http.StatusUnauthorized:
		return fmt.Errorf("%s requires a valid login; set basic.auth.user.info or bearer.auth.token in --from-config", s.name)
	}
	return fmt.Errorf("%s%s responded with status %d: %w", s.name, path, response.StatusCode, err)
}

// getOptional leaves into as it is if the source lacks the resource or the route.
func (s *schemaSource) getOptional(ctx context.Context, path string, query url.Values, into any) error {
	err := s.get(ctx, path, query, into)
	if hasStatus(err, http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusUnprocessableEntity, http.StatusNotImplemented) {
		return nil
	}
	return err
}

var withDeleted = url.Values{"deleted": {"true"}}

func (s *schemaSource) read(ctx context.Context) error {
	if err := s.listSubjects(ctx, withDeleted, s.get); err != nil {
		return err
	}
	// Some registries list other contexts only on request. Those without contexts take the prefix literally.
	everywhere := url.Values{"deleted": {"true"}, "subjectPrefix": {catalog.AllContexts}}
	if err := s.listSubjects(ctx, everywhere, s.getOptional); err != nil {
		return err
	}
	if err := s.readSubjects(ctx); err != nil {
		return err
	}
	if err := s.readImports(ctx); err != nil {
		return err
	}
	slices.SortStableFunc(s.versions, func(a, b catalog.CopiedVersion) int {
		return cmp.Or(cmp.Compare(a.ContextID().Context, b.ContextID().Context), cmp.Compare(a.ID, b.ID))
	})
	return s.readContexts(ctx)
}

// sourceGetter is get or getOptional.
type sourceGetter func(ctx context.Context, path string, query url.Values, into any) error

// listAll returns a whole list, sorted. A registry may cap a list without saying so, so it asks for
// further pages. One that ignores the offset repeats the first.
func listAll[T cmp.Ordered](ctx context.Context, s *schemaSource, path string, query url.Values, get sourceGetter) ([]T, error) {
	paged := url.Values{}
	maps.Copy(paged, query)
	listed := map[T]bool{}
	for offset := 0; ; {
		var page []T
		if err := get(ctx, path, paged, &page); err != nil {
			return nil, err
		}
		known := len(listed)
		for _, entry := range page {
			listed[entry] = true
		}
		if len(listed) == known {
			return slices.Sorted(maps.Keys(listed)), nil
		}
		offset += len(page)
		paged.Set("offset", strconv.Itoa(offset))
		get = s.getOptional // it may reject the parameter
	}
}

// listSubjects adds to s.subjects.
func (s *schemaSource) listSubjects(ctx context.Context, query url.Values, get sourceGetter) error {
	listed, err := listAll[string](ctx, s, "/subjects", query, get)
	s.subjects = append(s.subjects, listed...)
	slices.Sort(s.subjects)
	s.subjects = slices.Compact(s.subjects)
	return err
}

// readSubjects owns its goroutines. Each writes only the elements of the subjects that it reads.
func (s *schemaSource) readSubjects(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	versions := make([][]catalog.CopiedVersion, len(s.subjects))
	s.settings = make([]catalog.CopiedSettings, len(s.subjects))
	var readers sync.WaitGroup
	for first := range sourceReaders {
		readers.Go(func() {
			for i := first; i < len(s.subjects) && ctx.Err() == nil; i += sourceReaders {
				var err error
				versions[i], err = s.readVersions(ctx, s.subjects[i])
				if err == nil {
					s.settings[i], err = s.readSettings(ctx, s.subjects[i])
				}
				if err != nil {
					cancel(err)
				}
				s.settings[i].Numbers = numberRanges(versions[i])
			}
		})
	}
	readers.Wait()
	s.versions = slices.Concat(versions...)
	return context.Cause(ctx)
}

// readVersions tells soft-deleted versions by the two lists, since few registries mark them.
func (s *schemaSource) readVersions(ctx context.Context, subject string) ([]catalog.CopiedVersion, error) {
	path := "/subjects/" + url.PathEscape(subject) + "/versions"
	// It is read before the lists, so a version that is registered meanwhile does not seem to be missing.
	var latest struct{ Version int }
	if err := s.getOptional(ctx, path+"/latest", nil, &latest); err != nil {
		return nil, err
	}
	all, err := listAll[int](ctx, s, path, withDeleted, s.get)
	if err != nil {
		return nil, err
	}
	live, err := listAll[int](ctx, s, path, nil, s.get)
	if err != nil && !hasStatus(err, http.StatusNotFound) {
		return nil, err
	}
	if latest.Version > 0 && !slices.Contains(all, latest.Version) {
		return nil, fmt.Errorf("%s%s is incomplete: it lacks the latest version, %d", s.name, path, latest.Version)
	}
	versions := make([]catalog.CopiedVersion, len(all))
	for i, number := range all {
		v, err := s.readVersion(ctx, subject, number)
		if err != nil {
			return nil, err
		}
		v.Deleted = !slices.Contains(live, number)
		versions[i] = v
	}
	return versions, nil
}

func (s *schemaSource) readVersion(ctx context.Context, subject string, number int) (v catalog.CopiedVersion, err error) {
	path := fmt.Sprintf("/subjects/%s/versions/%d", url.PathEscape(subject), number)
	if err := s.get(ctx, path, withDeleted, &v); err != nil {
		return v, err
	}
	if v.Version != number || v.Text == "" {
		return v, fmt.Errorf("%s%s did not return that version's schema", s.name, path)
	}
	if !strings.HasSuffix(subject, v.Subject) { // a response may omit the context
		return v, fmt.Errorf("subject %s is an alias of %s at the source, which hides its own versions; "+
			"remove the alias there for the copy", subject, v.Subject)
	}
	v.Subject = subject
	return v, nil
}

func numberRanges(versions []catalog.CopiedVersion) (ranges [][2]int) {
	for _, v := range versions {
		if last := len(ranges) - 1; last >= 0 && ranges[last][1] == v.Version-1 {
			ranges[last][1] = v.Version
		} else {
			ranges = append(ranges, [2]int{v.Version, v.Version})
		}
	}
	return ranges
}

// readSettings reads those of a subject, of a context, or with "" of the registry.
func (s *schemaSource) readSettings(ctx context.Context, scope string) (catalog.CopiedSettings, error) {
	settings := catalog.CopiedSettings{Scope: scope}
	if scope == "" {
		err := s.get(ctx, "/config", nil, &settings.Config)
		return settings, err
	}
	if err := s.getOptional(ctx, "/config/"+url.PathEscape(scope), nil, &settings.Config); err != nil {
		return settings, err
	}
	var response struct{ Mode string }
	err := s.getOptional(ctx, "/mode/"+url.PathEscape(scope), nil, &response)
	settings.Mode = response.Mode
	return settings, err
}

// readContexts adds the settings and the highest id of each context.
func (s *schemaSource) readContexts(ctx context.Context) error {
	last := map[string]catalog.CopiedVersion{}
	scopes := []string{""}
	for _, v := range s.versions {
		scope := catalog.Qualify(v.ContextID().Context, "")
		last[scope] = v
		if !slices.Contains(scopes, scope) {
			scopes = append(scopes, scope)
		}
	}
	if len(scopes) > 1 {
		scopes = append(scopes, ":.__GLOBAL:") // the defaults of all contexts
	}

	for _, scope := range scopes {
		settings, err := s.readSettings(ctx, scope)
		if err != nil {
			return err
		}
		if v, ok := last[scope]; ok {
			var response struct{ MaxID int }
			query := url.Values{"fetchMaxId": {"true"}, "subject": {v.Subject}}
			if err := s.getOptional(ctx, "/schemas/ids/"+strconv.Itoa(v.ID), query, &response); err != nil {
				return err
			}
			settings.HighestID = response.MaxID
		}
		s.settings = append(s.settings, settings)
	}
	return nil
}

// readImports adds the imported versions of subjects that the login may not list. A schema is
// useless without them, so one that it may not read either stops the copy.
func (s *schemaSource) readImports(ctx context.Context) error {
	known := map[catalog.SubjectVersion]bool{}
	for _, v := range s.versions {
		known[catalog.SubjectVersion{Subject: v.Subject, Version: v.Version}] = true
	}

	for i := 0; i < len(s.versions); i++ { // the list grows
		v := s.versions[i]
		for _, r := range v.References {
			target := catalog.SubjectVersion{Subject: catalog.Qualify(v.ContextID().Context, r.Subject), Version: r.Version}
			if known[target] {
				continue
			}
			known[target] = true

			imports := fmt.Sprintf("version %d of subject %s imports version %d of %s",
				v.Version, v.Subject, target.Version, target.Subject)
			imported, err := s.readVersion(ctx, target.Subject, target.Version)
			switch {
			case hasStatus(err, http.StatusNotFound):
				s.warnings = append(s.warnings, imports+", which the source does not have")
			case err != nil:
				return fmt.Errorf("%s: %w", imports, err)
			default:
				s.versions = append(s.versions, imported)
				s.subjects = append(s.subjects, imported.Subject)
			}
		}
	}

	slices.Sort(s.subjects)
	s.subjects = slices.Compact(s.subjects)
	return nil
}
