package bucket

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// rootBytes is how much of a body is searched for its first XML element.
const rootBytes = 1024

// checkedTransport enforces invariant 6. The libraries trust the status code, so a proxy's page would
// pass for an empty listing, a corrupt or missing object, or a successful write.
type checkedTransport struct {
	next      http.RoundTripper
	fromStore func(*http.Request, *http.Response) bool
}

func (t checkedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err != nil || t.fromStore(request, response) {
		return response, err
	}
	response.Body.Close()
	return nil, fmt.Errorf("the response (HTTP %d, %q) is not an object store's; check the endpoint and any proxy",
		response.StatusCode, response.Header.Get("Content-Type"))
}

// isNoPage accepts an empty body of any type, since Google calls its response to a write HTML.
func isNoPage(_ *http.Request, response *http.Response) bool {
	html := strings.HasPrefix(response.Header.Get("Content-Type"), "text/html")
	return response.StatusCode != http.StatusOK || !html || response.ContentLength == 0
}

func isFromS3(request *http.Request, response *http.Response) bool {
	switch {
	case response.StatusCode == http.StatusOK && request.URL.Query().Has("list-type"):
		return strings.HasPrefix(peekRoot(response), "List") // servers differ in the rest of ListBucketResult
	case !strings.HasPrefix(request.Header.Get("Authorization"), "AWS4"): // credential providers share the transport
		return true
	case response.StatusCode == http.StatusNotFound && request.Method == http.MethodGet:
		return peekRoot(response) == "Error"
	}
	return isNoPage(request, response)
}

// peekRoot returns the name of the body's first XML element, or "". The whole body remains readable.
func peekRoot(response *http.Response) string {
	var head bytes.Buffer
	body := response.Body
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(&head, body), body}
	decoder := xml.NewDecoder(io.TeeReader(io.LimitReader(body, rootBytes), &head))
	for {
		token, err := decoder.RawToken()
		if err != nil {
			return ""
		}
		if element, ok := token.(xml.StartElement); ok {
			return element.Name.Local
		}
	}
}
