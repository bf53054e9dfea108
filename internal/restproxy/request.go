package restproxy

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/weblogin"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A preparer checks what a route takes from the URL and the headers, and returns the decoder of its body.
type preparer func(r *http.Request, memory *claim) (decodeFunc, error)

type decodeFunc func(body []byte) ([]entry, error)

func (s *Server) produceRoute(prepare preparer) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		sender, err := s.admitSender(r)
		if err != nil {
			s.reject(w, r, explain(err))
			return
		}

		memory := &claim{budget: s.memory, sender: sender.sender(r)}
		defer memory.release()

		var body []byte
		decode, err := prepare(r, memory)
		if err == nil {
			body, err = readBody(w, r, memory)
		}
		if err != nil {
			memory.release() // discarding the rest of the body can take long
			s.reject(w, r, explain(err))
			return
		}

		entries, err := decode(body)
		if err == nil {
			err = s.store(r, sender, entries)
		}
		if err != nil {
			f := explain(err)
			s.counters.countRecords(f.status(), len(entries))
			s.sendFailure(w, r, f)
			return
		}
		s.sendOutcome(w, r, entries)
	}
}

// admitSender authenticates a request, and checks that the proxy writes to its topic.
func (s *Server) admitSender(r *http.Request) (*account, error) {
	if r.Method != http.MethodPost {
		return nil, fail(http.StatusMethodNotAllowed, "The proxy only produces. Use POST.")
	}
	sender, err := s.accounts.authenticate(r)
	if err != nil {
		return nil, s.explainLogin(r, err)
	}

	// One bad record in such a topic can stop a coordinator or the schema registry.
	topic := r.PathValue("topic")
	if strings.HasPrefix(topic, "__") || topic == wire.SchemasTopic {
		return nil, fail(codeForbidden, "The proxy does not write to internal topics such as %.249s.", topic)
	}
	if !topicname.IsLegal(topic) {
		return nil, fail(http.StatusUnprocessableEntity, "%.260q is not a valid topic name.", topic)
	}
	return sender, nil
}

func (s *Server) explainLogin(r *http.Request, err error) error {
	if !errors.Is(err, weblogin.ErrRejected) {
		return err
	}
	if r.Header.Get("Authorization") != "" {
		// Not the name, since a password can end up there by mistake.
		s.warnings.Warn("REST proxy rejected a sender's credentials", "remote", r.RemoteAddr)
	}

	if s.options.Login {
		return fail(codeUnauthenticated, "The user name or password is missing or wrong.")
	}
	return fail(codeUnauthenticated, "The access token is missing or wrong. Send it as a Bearer token, or as a Basic password.")
}

// store gives each entry its outcome. If it returns an error, it has sent nothing.
func (s *Server) store(r *http.Request, sender *account, entries []entry) error {
	// The password may have been changed while a slow body arrived.
	if err := s.accounts.verify(s.deliveries, sender); err != nil {
		return s.explainLogin(r, err)
	}
	return sender.client.Use(func(client *kgo.Client) error {
		return deliver(s.deliveries, brokers{client}, r.PathValue("topic"), entries)
	})
}

// prepareRecords is the preparer of the routes that take {"records":[...]}.
func prepareRecords(r *http.Request, memory *claim) (decodeFunc, error) {
	if _, err := parseQuery(r); err != nil {
		return nil, err
	}
	format, err := formatOf(r.Header.Get("Content-Type"))
	if err != nil {
		return nil, err
	}

	d := &decoder{format: format, partition: anyPartition, admit: func(n int64) error { return memory.take(n, 0) }}
	if text := r.PathValue("partition"); text != "" {
		partition, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return nil, fail(codeNoPartition, "%.40q is not the number of a partition.", text)
		}
		d.partition = int32(partition)
	}
	return d.decode, nil
}

// prepareRaw is the preparer of the route that stores a body byte for byte, so that a consumer can check its signature.
func prepareRaw(r *http.Request, _ *claim) (decodeFunc, error) {
	query, err := parseQuery(r, "key", "header")
	if err != nil {
		return nil, err
	}
	e, err := rawEntry(query, r.Header)
	if err != nil {
		return nil, err
	}

	return func(body []byte) ([]entry, error) {
		e.value = body
		return []entry{e}, nil
	}, nil
}

// parseQuery rejects a parameter that the route would ignore, such as a misspelled key.
func parseQuery(r *http.Request, known ...string) (url.Values, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, fail(http.StatusBadRequest, "The URL's query is invalid: %v", err)
	}

	for name := range query {
		if !slices.Contains(known, name) {
			return nil, fail(http.StatusBadRequest, "Unknown parameter %.60q. Only /topics/TOPIC/raw has parameters: key and header.", name)
		}
	}
	return query, nil
}
