package real

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// A Quirk makes a server behave like another vendor's. It may change a request, and returns the
// status with which to reject it, or 0. It is called concurrently.
type Quirk func(*http.Request) (status int)

// WantsUnquotedETags compares If-Match with an ETag that has no quotes, as Ceph and DigitalOcean do.
func WantsUnquotedETags(r *http.Request) int {
	switch etag := r.Header.Get("If-Match"); {
	case strings.HasPrefix(etag, `"`):
		return http.StatusPreconditionFailed
	case etag != "":
		r.Header.Set("If-Match", `"`+etag+`"`)
	}
	return 0
}

// IgnoresConditions writes whatever the conditions say, as Google's S3 endpoint does.
func IgnoresConditions(r *http.Request) int {
	r.Header.Del("If-Match")
	r.Header.Del("If-None-Match")
	return 0
}

// RejectsConditions fails each conditional write, as Backblaze does.
func RejectsConditions(r *http.Request) int {
	if r.Header.Get("If-Match") != "" || r.Header.Get("If-None-Match") != "" {
		return http.StatusNotImplemented
	}
	return 0
}

// Behind returns the server as it is seen through a proxy with a quirk. Only Properties and Store may be called on it.
func (s *S3) Behind(quirk Quirk) *S3 {
	proxy := &httputil.ReverseProxy{
		ErrorLog: log.New(io.Discard, "", 0), // a broker that stops cancels its requests
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = s.address
			r.Out = signer.SignV4(*r.Out, s3AccessKey, s3SecretKey, "", "us-east-1") // the quirk may have changed signed headers
		},
	}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status := quirk(r)
		if status == 0 {
			proxy.ServeHTTP(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		code := strings.ReplaceAll(http.StatusText(status), " ", "")
		if status == http.StatusForbidden {
			code = "AccessDenied"
		}
		_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code></Error>")
	}))
	s.t.Cleanup(front.Close)
	return &S3{t: s.t, address: front.Listener.Addr().String()}
}
