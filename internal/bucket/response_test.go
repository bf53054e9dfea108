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

// mockStores returns a store of each protocol.
func mockStores(t *testing.T, serve handlerTransport) []Store {
	t.Helper()
	settings, err := parseConnectionString("BlobEndpoint=https://127.0.0.1/account;AccountName=account;AccountKey=a2V5", "container")
	if err != nil {
		t.Fatal(err)
	}
	a, err := newAzure(*settings, serve)
	if err != nil {
		t.Fatal(err)
	}
	return []Store{mockS3(t, "https://127.0.0.1", "", serve), a}
}

func reject(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func TestRequestsGoToTheEndpointThatWasGiven(t *testing.T) {
	for _, host := range []string{"s3.eu-west-1.amazonaws.com", "s3.dualstack.eu-west-1.amazonaws.com"} {
		for _, region := range []string{"", "eu-west-1"} {
			var got string
			s := mockS3(t, "https://"+host, region, func(w http.ResponseWriter, r *http.Request) {
				got = r.URL.Host
				w.Header().Set("ETag", "1")
			})
			if _, _, err := Read(t.Context(), s, "key"); err != nil || got != "bucket."+host {
				t.Errorf("%s in region %q: the request was for %s: %v", host, region, got, err)
			}
		}
	}
}

func TestAWebPageIsNoResponseOfAStore(t *testing.T) {
	pages := map[string]string{
		"text/html":        "<html><body>Sign in</body></html>",
		"text/plain":       "OK",
		"application/json": "{}",
		"application/xml":  "<ListAllMyBucketsResult/>",
		"":                 "",
	}
	statuses := []int{http.StatusOK, http.StatusCreated, http.StatusAccepted, http.StatusForbidden, http.StatusNotFound}
	synctest.Test(t, func(t *testing.T) {
		for contentType, page := range pages {
			for _, status := range statuses {
				serve := func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("Content-Type", contentType)
					w.WriteHeader(status)
					fmt.Fprint(w, page)
				}
				for _, s := range mockStores(t, serve) {
					for request, err := range tryEachRequest(t, s) {
						if !strings.Contains(fmt.Sprint(err), "not an object store's") {
							t.Errorf(`%T: %s with the page %q and status %d: error = %v, want "not an object store's"`, s, request, page, status, err)
						}
					}
				}
			}
		}
	})
}

func tryEachRequest(t *testing.T, s Store) map[string]error {
	errs := map[string]error{}
	_, errs["list"] = s.Children(t.Context(), "")
	_, _, errs["get"] = Read(t.Context(), s, "key")
	_, errs["stat"] = s.Stat(t.Context(), "key")
	_, errs["put"] = Write(t.Context(), s, "key", []byte("x"), Condition{})
	errs["delete"] = s.Delete(t.Context(), "key")
	return errs
}

func TestGooglesResponsesToWritesAreAccepted(t *testing.T) {
	s := mockS3(t, "https://127.0.0.1", "", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			reject(w, http.StatusNotFound, "NoSuchKey")
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=UTF-8")
		w.Header().Set("Content-Length", "0")
		w.Header().Set("ETag", "1")
	})
	_, err := Write(t.Context(), s, "key", []byte("x"), Condition{})
	if err := errors.Join(err, s.Delete(t.Context(), "key")); err != nil {
		t.Error(err)
	}
}

func TestAnIgnoredRangeIsAnError(t *testing.T) {
	for _, c := range []struct {
		offset, length int64
		contentRange   string // of a response with ten bytes
		ignored        bool
	}{
		{offset: 5, length: 10, ignored: true},
		{offset: 5, length: ToEnd, ignored: true},
		{offset: 0, length: 9, ignored: true},
		{offset: 5, length: 10, contentRange: "bytes 50-59/60", ignored: true},
		{offset: 5, length: 2, contentRange: "bytes 5-14/15", ignored: true},
		{offset: 5, length: 20, contentRange: "bytes 5-14/15"},
		{offset: 0, length: 10},
	} {
		serve := func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("ETag", "1")
			w.Header().Set("Content-Length", "10")
			w.Header().Set("Content-Range", c.contentRange)
			fmt.Fprint(w, "0123456789")
		}
		for _, s := range mockStores(t, serve) {
			_, _, err := s.Get(t.Context(), "key", c.offset, c.length)
			if (err != nil) != c.ignored {
				t.Errorf("%T, %+v: Get error = %v, want an error: %t", s, c, err, c.ignored)
			}
		}
	}
}

func TestAnObjectIsDeniedOnlyIfAnOperatorMustAct(t *testing.T) {
	for code, want := range map[string]bool{
		"AccessDenied":                  true,
		"InvalidObjectState":            true,
		"KMS.DisabledException":         true,
		"KMS.KMSInvalidStateException":  true,
		"KMS.NotFoundException":         true,
		"KMS.ThrottlingException":       false,
		"BlobArchived":                  true,
		"KeyVaultEncryptionKeyNotFound": true,
		"AuthenticationFailed":          false,
	} {
		serve := func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Ms-Error-Code", code)
			reject(w, http.StatusForbidden, code)
		}
		denied := false // each code belongs to one protocol
		for _, s := range mockStores(t, serve) {
			_, _, err := Read(t.Context(), s, "key")
			denied = denied || errors.Is(err, ErrDenied) && strings.Contains(err.Error(), code)
		}
		if denied != want {
			t.Errorf("%s: denied = %t, want %t", code, denied, want)
		}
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
			t.Errorf("objects after Claim = %q, %v; want 1", objects, err)
		}
	})
}
