package metrics

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/pprof"
	"runtime"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/java/textfile"
	"barnabas/internal/metrics/exposition"
	"barnabas/internal/metrics/jmx"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/httpserver"
	"barnabas/internal/sys/semaphore"

	"github.com/klauspost/compress/gzip"
)

const (
	maxRuleFile = 4 << 20
	// maxResponses bounds the pages that are held in memory for slow readers.
	maxResponses = 8
)

// endpoint is one port with its rules.
type endpoint struct {
	settings
	service   *Service
	access    access
	http      *httpserver.Server  // nil until the port is open
	responses semaphore.Semaphore // holds a token for each page in memory

	// Guarded by Service.turn.
	rules                  *jmx.Config
	page                   *jmx.Page
	warm                   bool   // the running broker has been scraped
	lastRead               string // the rule file's content, or why it was unreadable
	reloads, failedReloads int
}

func newEndpoint(s *Service, set settings) (e *endpoint, err error) {
	e = &endpoint{settings: set, service: s, responses: semaphore.New(maxResponses)}
	if e.ruleFile == "" {
		e.rules, err = jmx.Default()
	} else {
		e.rules, err = e.readRules()
	}
	if err != nil {
		return nil, fmt.Errorf("metrics rule file %s: %w", e.ruleFile, err)
	}
	if e.pprof { // the mutex and block profiles are otherwise empty
		runtime.SetMutexProfileFraction(100)
		runtime.SetBlockProfileRate(int(10 * time.Millisecond))
	}
	e.page = jmx.NewPage(e.rules, e.naming, s.started)
	return e, nil
}

// readRules returns nil and no error if nothing has changed since the last call.
func (e *endpoint) readRules() (*jmx.Config, error) {
	data, err := textfile.Read(e.ruleFile, maxRuleFile)
	if err != nil {
		data = []byte(err.Error())
	}
	if e.rules != nil && string(data) == e.lastRead {
		return nil, nil
	}
	if e.lastRead = string(data); err != nil {
		return nil, err
	}
	rules, err := jmx.Parse(bytes.ToValidUTF8(data, []byte("\ufffd"))) // as Java reads a file in another encoding
	if err != nil {
		return nil, err
	}
	for _, warning := range rules.Warnings {
		e.service.log.Warn("part of the metrics rule file has no effect", "file", e.ruleFile, "detail", warning)
	}
	return rules, nil
}

// reloadRules applies a changed rule file, as the exporter does at each scrape.
func (e *endpoint) reloadRules() {
	if e.ruleFile == "" {
		return
	}
	rules, err := e.readRules()
	if err != nil {
		e.failedReloads++
		e.service.log.Error("metrics rule file reload failed; keeping the previous rules", "file", e.ruleFile, "err", err)
	}
	if rules == nil {
		return
	}
	before, after := section{}, section{}
	before.add("", &e.rules.HTTPServer)
	after.add("", &rules.HTTPServer)
	if !maps.Equal(before, after) {
		e.service.log.Warn("changed httpServer settings take effect after a restart", "file", e.ruleFile)
	}
	e.reloads++
	e.rules = rules
	e.page.SetConfig(rules)
	e.service.log.Info("metrics rule file reloaded", "file", e.ruleFile)
}

func (e *endpoint) serve(socket net.Listener, limits *admission.Controller) {
	e.http = httpserver.Start(socket, httpserver.Options{
		Name: "metrics", Handler: e, Admission: limits, Logger: e.service.log, TLS: func() *tls.Config { return e.access.tls },
		ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10,
	})
}

func (e *endpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	user, password, _ := r.BasicAuth()
	switch path := r.URL.Path; {
	case e.access.login != nil && !e.access.login.accepts(r.Context(), user, password):
		w.Header().Set("WWW-Authenticate", `Basic realm="/"`)
		http.Error(w, "authentication required", http.StatusUnauthorized)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "method not allowed", http.StatusMethodNotAllowed)
	case path == "/metrics" || path == "/metrics/" || path == "/" || path == e.access.path:
		e.serveMetrics(w, r)
	case path == "/healthz" || path == "/-/healthy":
		fmt.Fprintln(w, "ok")
	case path == "/readyz":
		e.service.serveReadiness(w, r)
	case e.pprof && path == "/debug/pprof/profile":
		pprof.Profile(w, r)
	case e.pprof && path == "/debug/pprof/trace":
		pprof.Trace(w, r)
	case e.pprof && strings.HasPrefix(path, "/debug/pprof/"): // without cmdline, which may have passwords
		pprof.Index(w, r)
	default:
		http.NotFound(w, r)
	}
}

func (e *endpoint) serveMetrics(w http.ResponseWriter, r *http.Request) {
	if e.responses.Acquire(r.Context()) != nil {
		http.Error(w, "too many concurrent scrapes", http.StatusServiceUnavailable)
		return
	}
	defer e.responses.Release()

	var body bytes.Buffer
	compress := strings.Contains(r.Header.Get("Accept-Encoding"), "gzip")
	if err := e.service.scrape(r.Context(), e, &body, compress); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", exposition.ContentType)
	w.Header().Set("Content-Length", strconv.Itoa(body.Len()))
	if compress {
		w.Header().Set("Content-Encoding", "gzip")
	}
	_, _ = body.WriteTo(w) // the client may be gone
}

// compressor reuses the tables of a gzip writer.
type compressor struct{ gzip *gzip.Writer }

func (c *compressor) to(out io.Writer) io.WriteCloser {
	if c.gzip == nil {
		c.gzip, _ = gzip.NewWriterLevel(out, gzip.BestSpeed) // the level is valid
	}
	c.gzip.Reset(out)
	return c.gzip
}
