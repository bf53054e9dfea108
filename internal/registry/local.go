package registry

import (
	"bytes"
	"context"
	"io"
	"net/http"
)

// localKey marks the context of a request from Local. No request from a connection can have it.
type localKey struct{}

func isLocal(request *http.Request) bool { return request.Context().Value(localKey{}) != nil }

// Local returns a client for the broker's own requests, which need no login and no ACL.
// It may be used between Serve and Close.
func (r *Registry) Local() *http.Client { return &http.Client{Transport: localTransport{r}} }

type localTransport struct{ r *Registry }

// RoundTrip implements http.RoundTripper.
func (t localTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	local := request.WithContext(context.WithValue(request.Context(), localKey{}, true))
	if local.Body == nil {
		local.Body = http.NoBody
	}
	defer local.Body.Close()
	w := &localResponse{header: http.Header{}, status: http.StatusOK}
	t.r.handle(w, local)
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(&w.Buffer), Request: request}, nil
}

// localResponse is an http.ResponseWriter in memory.
type localResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *localResponse) Header() http.Header    { return w.header }
func (w *localResponse) WriteHeader(status int) { w.status = status }
