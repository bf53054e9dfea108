package bucket

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// handlerTransport serves requests in the caller's goroutine, and dials nothing.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	h(w, r)
	return w.Result(), nil
}

func mockS3(t *testing.T, endpoint, region string, serve handlerTransport) *s3 {
	t.Helper()
	properties := map[string]string{
		keyBucket: "bucket", keyEndpoint: endpoint, keyRegion: region, keyAccessKey: "key", keySecretKey: "secret",
	}
	settings, err := parseS3("", func(name string) string { return properties[name] })
	if err != nil {
		t.Fatal(err)
	}
	s, err := newS3(*settings, serve)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func reject(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func TestRequestsGoToTheEndpointThatWasGiven(t *testing.T) {
	for _, host := range []string{"s3.eu-west-1.amazonaws.com", "s3.dualstack.eu-west-1.amazonaws.com"} {
		for _, region := range []string{"", "eu-west-1"} {
			var got string
			s := mockS3(t, "https://"+host, region, func(_ http.ResponseWriter, r *http.Request) { got = r.URL.Host })
			if _, _, err := Read(t.Context(), s, "key"); err != nil || got != "bucket."+host {
				t.Errorf("%s in region %q: the request was for %s: %v", host, region, got, err)
			}
		}
	}
}

func TestAWebPageIsNoResponseOfAStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []int{http.StatusOK, http.StatusNotFound} {
			s := mockS3(t, "https://127.0.0.1", "", func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "text/html")
				w.WriteHeader(status)
				fmt.Fprint(w, "<html><body>Sign in</body></html>")
			})
			_, listErr := s.Children(t.Context(), "")
			_, _, readErr := Read(t.Context(), s, "key")
			_, statErr := s.Stat(t.Context(), "key")
			for i, err := range []error{listErr, readErr, statErr} {
				if !strings.Contains(fmt.Sprint(err), "not an object store's") {
					t.Errorf("request %d with status %d: %v", i, status, err)
				}
			}
			if _, err := Write(t.Context(), s, "key", []byte("x"), Condition{}); err == nil {
				t.Errorf("a write succeeded with status %d", status)
			}
		}
	})
}

func TestAnArchivedObjectIsDenied(t *testing.T) {
	s := mockS3(t, "https://127.0.0.1", "", func(w http.ResponseWriter, _ *http.Request) {
		reject(w, http.StatusForbidden, "InvalidObjectState")
	})
	_, _, err := Read(t.Context(), s, "key")
	if !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), "InvalidObjectState") {
		t.Error(err)
	}
}

func TestAStoreWithOneWriteASecondForEachKeyCanBeClaimed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		objects := map[string]string{} // the content is also the version
		written := map[string]time.Time{}
		s := mockS3(t, "https://127.0.0.1", "", func(w http.ResponseWriter, r *http.Request) {
			key := r.URL.Path
			reads := r.Method == http.MethodGet || r.Method == http.MethodHead
			condition := Condition{r.Header.Get("If-None-Match") != "", strings.Trim(r.Header.Get("If-Match"), `"`)}
			switch {
			case reads && objects[key] == "":
				reject(w, http.StatusNotFound, "NoSuchKey")
			case reads:
				w.Header().Set("ETag", objects[key])
				fmt.Fprint(w, objects[key])
			case time.Since(written[key]) < time.Second:
				reject(w, http.StatusTooManyRequests, "TooManyRequests")
			case r.Method == http.MethodDelete:
				delete(objects, key)
				w.WriteHeader(http.StatusNoContent)
			case !condition.Holds(objects[key]):
				reject(w, http.StatusPreconditionFailed, "PreconditionFailed")
			default:
				body, _ := io.ReadAll(r.Body)
				objects[key] = string(body)
				w.Header().Set("ETag", objects[key])
			}
			if !reads {
				written[key] = time.Now()
			}
		})
		if err := Claim(t.Context(), s, "one"); err != nil || len(objects) != 1 {
			t.Errorf("the store has %q: %v", objects, err)
		}
	})
}
