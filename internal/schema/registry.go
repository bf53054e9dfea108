package schema

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"barnabas/internal/java/keystore"

	"github.com/twmb/franz-go/pkg/sr"
)

// URLProperty holds a registry's addresses. It and the other properties are those of
// Confluent's serializers.
const URLProperty = "schema.registry.url"

const (
	registryTimeout = 5 * time.Second
	// registerTimeout covers several requests for each file that a schema refers to.
	registerTimeout = 30 * time.Second
	// dialTimeout leaves time for the next address.
	dialTimeout = 2 * time.Second
	// retryAfter is how long a failure is cached, so that it costs one request and not one
	// for each record.
	retryAfter = 10 * time.Second
	// maxCached bounds the memory of the cached schemas.
	maxCached = 32 << 20
)

// Registry is a client of a schema registry, with a cache.
type Registry struct {
	client *sr.Client
	// Credentials is whether it authenticates.
	Credentials bool
	mu          struct {
		sync.Mutex
		byID   map[schemaKey]lookup
		cached int    // the memory of byID
		down   lookup // a failure that concerns every id
	}
}

// schemaKey names a schema by its id or by its GUID.
type schemaKey struct {
	id   int
	guid string
	// subject selects the context of an id, since each context counts its own. It may be empty.
	subject string
}

type lookup struct {
	schema *Schema
	err    error
	at     time.Time
}

func (l lookup) valid() bool { return l.schema != nil || time.Since(l.at) < retryAfter }

func (l lookup) memory() int {
	switch {
	case l.schema != nil:
		return l.schema.Memory()
	case l.err != nil:
		return 4096
	}
	return 0
}

// NewRegistry returns the client that the properties describe, or nil if they have no
// URLProperty. It opens no connection.
func NewRegistry(props map[string]string) (*Registry, error) {
	return NewRegistryVia(props, new(net.Dialer).DialContext)
}

// NewRegistryVia is NewRegistry with a function that opens the TCP connections, and with further
// options of the client.
func NewRegistryVia(props map[string]string, connect dialFunc, more ...sr.ClientOpt) (*Registry, error) {
	get := func(name string) string {
		return strings.TrimSpace(cmp.Or(props["schema.registry."+name], props[name]))
	}
	addresses := strings.Fields(strings.ReplaceAll(props[URLProperty], ",", " "))
	if len(addresses) == 0 {
		return nil, nil
	}

	userInfo, token := get("basic.auth.user.info"), get("bearer.auth.token")
	for i, address := range addresses {
		u, err := url.Parse(address)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, errors.New(URLProperty + ": expected http://HOST:PORT or https://HOST:PORT") // the value may hold a password
		}
		if password, ok := u.User.Password(); ok && userInfo == "" {
			userInfo = u.User.Username() + ":" + password
		}
		u.User = nil
		addresses[i] = strings.TrimSuffix(u.String(), "/")
	}

	for name, supported := range map[string][]string{"basic.auth.credentials.source": {"", "URL", "USER_INFO"}, "bearer.auth.credentials.source": {"", "STATIC_TOKEN"}} {
		if !slices.Contains(supported, get(name)) {
			return nil, fmt.Errorf("%s=%s is not supported; use %s", name, get(name), strings.Join(supported[1:],
				" or "))
		}
	}

	settings := keystore.FromProperties(func(name string) (string, bool) {
		value, ok := props["schema.registry."+name]
		return value, ok
	})
	current, err := settings.Follow()
	if err != nil {
		return nil, fmt.Errorf("schema.registry.ssl: %w", err)
	}

	dialer := registryDialer{connect, current}
	transport := registryTransport{
		RoundTripper: &http.Transport{DialContext: dialer.dial, DialTLSContext: dialer.dialTLS, DisableKeepAlives: true},
		last:         addresses[len(addresses)-1],
	}
	options := []sr.ClientOpt{sr.URLs(addresses...), sr.UserAgent("barnabas"), sr.HTTPClient(&http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return errors.New("redirects are not followed") },
	})}

	if user, password, ok := strings.Cut(userInfo, ":"); ok {
		options = append(options, sr.BasicAuth(user, password))
	} else if userInfo != "" {
		return nil, errors.New("basic.auth.user.info: expected USER:PASSWORD")
	} else if token != "" {
		options = append(options, sr.BearerToken(token))
	}

	r := &Registry{Credentials: userInfo != "" || token != "" || len(current().Certificates) > 0}
	r.mu.byID = map[schemaKey]lookup{}
	r.client, err = sr.NewClient(append(options, more...)...)
	return r, err
}

// Client returns the client of the registry's API, which has no cache.
func (r *Registry) Client() *sr.Client { return r.client }

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// registryDialer bounds each attempt, and verifies each server as the Kafka clients do.
type registryDialer struct {
	connect dialFunc
	config  func() *tls.Config
}

func (d registryDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return d.connect(ctx, network, address)
}

func (d registryDialer) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := d.connect(ctx, network, address)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(address)
	secure := tls.Client(conn, keystore.ForHost(d.config(), host))
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}

// registryTransport bounds the size of responses, and sends a read that one server fails to the next.
type registryTransport struct {
	http.RoundTripper
	last string // the address after which there is no other
}

func (t registryTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(request)
	if err != nil {
		return nil, err
	}

	// The client tries its next address only after an error of the transport.
	failedRead := request.Method == http.MethodGet && response.StatusCode >= http.StatusInternalServerError
	if failedRead && !strings.HasPrefix(request.URL.String(), t.last+"/") {
		response.Body.Close()
		return nil, errors.New(response.Status)
	}

	response.Body = http.MaxBytesReader(nil, response.Body, 2*MaxSize) // JSON escapes the text
	return response, nil
}

// ByID returns the schema with an id, from the context in which a subject has that id.
func (r *Registry) ByID(ctx context.Context, id int, subject string) (*Schema, error) {
	return r.lookUp(ctx, schemaKey{id: id, subject: subject})
}

func (r *Registry) lookUp(ctx context.Context, key schemaKey) (*Schema, error) {
	r.mu.Lock()
	l, down := r.mu.byID[key], r.mu.down
	r.mu.Unlock()
	if l.valid() {
		return l.schema, l.err
	}
	if down.valid() {
		return nil, down.err
	}

	bounded, cancel := context.WithTimeout(ctx, registryTimeout)
	defer cancel()
	found, err := r.fetch(bounded, key)

	// A registry with ACLs forbids single schemas.
	response, responded := errors.AsType[*sr.ResponseError](err)
	unusable := err != nil && (!responded || response.StatusCode != http.StatusNotFound && response.StatusCode != http.StatusForbidden)
	if l = (lookup{err: explain(err), at: time.Now()}); err == nil {
		l.schema, l.err = r.resolve(bounded, key.id, found)
	}
	if l.schema != nil {
		l.schema.doubt = r.doubt(ctx, key, found.Schema)
	}
	if l.err != nil && !unusable {
		l.err = fmt.Errorf("%w (schema %s)", l.err, cmp.Or(key.guid, strconv.Itoa(key.id)))
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case ctx.Err() != nil: // not the registry's fault
	case unusable:
		r.mu.down = l
	default:
		r.mu.cached += l.memory() - r.mu.byID[key].memory()
		delete(r.mu.byID, key)
		for other, old := range r.mu.byID {
			if r.mu.cached <= maxCached {
				break
			}
			r.mu.cached -= old.memory()
			delete(r.mu.byID, other)
		}
		r.mu.byID[key] = l
	}
	return l.schema, l.err
}

// fetch asks for an id with its subject, as Confluent's deserializers do.
func (r *Registry) fetch(ctx context.Context, key schemaKey) (found sr.SubjectSchema, err error) {
	// The response does not name the context, in which its references have to be sought.
	ctx = sr.WithParams(ctx, sr.RawParams(url.Values{"referenceFormat": {"qualified"}}))
	if key.guid != "" {
		return r.client.SchemaByGUID(ctx, key.guid)
	}

	found.Schema, err = r.client.SchemaByID(sr.WithParams(ctx, sr.Subject(key.subject)), key.id)
	if key.subject != "" && (hasStatus(err, http.StatusNotFound) || hasStatus(err, http.StatusForbidden)) {
		// The subject may be named after the record, and some registries look in the given one only.
		found.Schema, err = r.client.SchemaByID(ctx, key.id)
	}
	return found, err
}

func hasStatus(err error, status int) bool {
	response, responded := errors.AsType[*sr.ResponseError](err)
	return responded && response.StatusCode == status
}

// Latest returns the newest schema of a subject.
func (r *Registry) Latest(ctx context.Context, subject string) (*Schema, error) {
	ctx, cancel := context.WithTimeout(ctx, registryTimeout)
	defer cancel()
	found, err := r.client.SchemaByVersion(ctx, subject, -1)
	if err != nil {
		return nil, fmt.Errorf("subject %s: %w", subject, explain(err))
	}
	return r.resolve(ctx, found.ID, found)
}

// Register returns a local schema as the registry has it under a subject. With create,
// it registers the schema and the files that it refers to, if they are new.
func (r *Registry) Register(ctx context.Context, subject string, local *Schema, create bool) (*Schema, error) {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	importer := Importer{Client: r.client, Path: local.path, Create: create}
	source, err := importer.Schema(ctx, subject, Source{Format: local.format, Text: local.text})
	if err != nil {
		return nil, err
	}
	registered := *local
	found, err := r.client.LookupSchema(ctx, subject, source)
	if hasStatus(err, http.StatusNotFound) && create {
		found.ID, err = r.client.RegisterSchema(ctx, subject, source, -1, -1)
	}
	if err != nil {
		return nil, fmt.Errorf("subject %s: %w", subject, explain(err))
	}
	if local.format == Protobuf && found.Schema.Schema != "" && found.Schema.Schema != RepairProtobuf(local.Canonical()) {
		// Its message indexes may differ from the file's, and consumers go by the stored form.
		return r.resolve(ctx, found.ID, found)
	}
	registered.id = found.ID
	return &registered, nil
}

// resolve fetches a schema's references and parses it.
func (r *Registry) resolve(ctx context.Context, id int, root sr.SubjectSchema) (*Schema, error) {
	ctx = sr.WithParams(ctx, sr.ShowDeleted) // records outlive the soft deletion of their schemas
	fetched := map[sr.SubjectVersion]Source{}
	memory := memoryBudget(MaxMemory)

	var complete func(sr.SubjectSchema) (Source, error)
	complete = func(from sr.SubjectSchema) (Source, error) {
		s := Source{Format: Format(from.Type.String()), Text: from.Schema.Schema}
		if err := memory.spendDocument(s.Text); err != nil {
			return s, err
		}
		for _, ref := range from.References {
			name := sr.SubjectVersion{Subject: InContextOf(from.Subject, ref.Subject), Version: ref.Version}
			if _, seen := fetched[name]; !seen {
				found, err := r.client.SchemaByVersion(ctx, name.Subject, name.Version)
				if err != nil {
					return s, fmt.Errorf("reference %s: %w", ref.Name, explain(err))
				}
				found.Subject = InContextOf(name.Subject, found.Subject)
				fetched[name] = Source{Format: s.Format, Text: found.Schema.Schema} // ends a cycle
				if fetched[name], err = complete(found); err != nil {
					return s, err
				}
			}
			s.References = append(s.References, Reference{Name: ref.Name, Source: fetched[name]})
		}
		return s, nil
	}

	whole, err := complete(root)
	if err != nil {
		return nil, err
	}
	parsed, err := ParseStored(whole)
	if err != nil {
		return nil, err
	}
	return newSchema(parsed, id), nil
}

// ErrNotFound is wrapped by the error for a subject or an id that the registry lacks.
var ErrNotFound = errors.New("the schema registry responded with status 404")

func explain(err error) error {
	response, ok := errors.AsType[*sr.ResponseError](err)
	switch {
	case err == nil:
		return nil
	case !ok:
		if request, ok := errors.AsType[*url.Error](err); ok {
			err = request // the client's own text repeats the address
		}
		return fmt.Errorf("schema registry request failed: %w", err)
	case response.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%w: %.200s", ErrNotFound, response.Message)
	case response.StatusCode == http.StatusForbidden && response.Message != "":
		return fmt.Errorf("the schema registry responded with status 403: %.300s", response.Message)
	case response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden:
		return fmt.Errorf("the schema registry responded with status %d; check basic.auth.user.info or bearer.auth.token", response.StatusCode)
	}
	return fmt.Errorf("the schema registry responded with status %d: %.1000s", response.StatusCode, response.Message)
}
