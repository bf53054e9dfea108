package bucket

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// rootBytes is how much of a body is searched for its first XML element.
const rootBytes = 1024

// azureRequestID is a header of every response of Azure Blob Storage.
const azureRequestID = "X-Ms-Request-Id"

// checkedTransport enforces invariant 6. The libraries trust the status code, so a proxy's page would
// pass for an empty listing, a corrupt, missing or denied object, or a successful write.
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

func isFromS3(request *http.Request, response *http.Response) bool {
	status := response.StatusCode
	switch {
	case isSuccess(response) && request.URL.Query().Has("list-type"):
		// Servers differ in the rest of ListBucketResult. One that ignores the bucket in the host name lists its buckets.
		root := peekRoot(response)
		return status == http.StatusOK && strings.HasPrefix(root, "List") && !strings.HasPrefix(root, "ListAllMyBuckets")
	case !strings.HasPrefix(request.Header.Get("Authorization"), "AWS4"): // credential providers share the transport
		return true
	case status == http.StatusForbidden || status == http.StatusNotFound:
		// For any other body the library makes up AccessDenied or NoSuchKey. Stat follows a HEAD with a GET.
		return request.Method == http.MethodHead || peekRoot(response) == "Error"
	case !isSuccess(response):
		return true
	case request.Method == http.MethodDelete:
		return status == http.StatusNoContent
	case status != http.StatusOK && status != http.StatusPartialContent:
		return false // the library may return neither a result nor an error
	}
	return hasStoreHeaders(request, response, "X-Amz-Request-Id")
}

func isFromAzure(request *http.Request, response *http.Response) bool {
	if response.StatusCode == http.StatusForbidden || response.StatusCode == http.StatusNotFound {
		return response.Header.Get("X-Ms-Error-Code") != "" || response.Header.Get(azureRequestID) != ""
	}
	return !isSuccess(response) || hasStoreHeaders(request, response, azureRequestID)
}

func isSuccess(response *http.Response) bool { return response.StatusCode/100 == 2 }

// hasStoreHeaders checks a successful response. requestID names the protocol's header.
func hasStoreHeaders(request *http.Request, response *http.Response, requestID string) bool {
	html := strings.HasPrefix(response.Header.Get("Content-Type"), "text/html")
	if html && response.ContentLength != 0 { // Google calls its empty response to a write HTML
		return false
	}
	if response.Header.Get("ETag") != "" {
		return true
	}
	// Some servers have no ETag for an object that was copied into their file system.
	return request.Method != http.MethodPut && response.Header.Get(requestID) != ""
}

// checkRange rejects a response with other bytes than were requested, which would pass for a corrupt
// object. The status cannot tell, since some servers send a range with 200. size is -1 if it is unknown.
func checkRange(offset, length int64, contentRange string, size int64) error {
	startsAtOffset := offset == 0
	if contentRange != "" {
		startsAtOffset = strings.HasPrefix(contentRange, fmt.Sprintf("bytes %d-", offset))
	}
	unbounded := size < 0 && contentRange == ""
	tooLong := length > 0 && (size > length || unbounded)
	if size != 0 && (!startsAtOffset || tooLong) {
		return errors.New("the response ignores the requested byte range; check the endpoint and any proxy")
	}
	return nil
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
