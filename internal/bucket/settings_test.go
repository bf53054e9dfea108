package bucket_test

import (
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/bucket"
)

// privateServer accepts every upload and passes on its header. It returns the properties of
// its bucket, and a file with its certificate.
func privateServer(t *testing.T, headers chan<- http.Header) (properties map[string]string, caFile string) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		headers <- r.Header
		w.Header().Set("ETag", "1")
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	caFile = filepath.Join(t.TempDir(), "ca.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("secret")})
	expect(t, os.WriteFile(caFile, append(key, certificate...), 0o600), nil)
	return map[string]string{
		"storage.s3.bucket.name":        "bucket",
		"storage.s3.endpoint.url":       server.URL,
		"storage.aws.access.key.id":     "id",
		"storage.aws.secret.access.key": "secret",
	}, caFile
}

func upload(t *testing.T, properties map[string]string, size int) error {
	t.Helper()
	settings, err := bucket.ParseSettings("", func(name string) string { return properties[name] })
	expect(t, err, nil)
	s, err := settings.Open("store")
	expect(t, err, nil)
	_, err = bucket.Write(t.Context(), s, "key", make([]byte, size), bucket.Condition{})
	return err
}

func TestUploadsCarryTheTokenTheKMSKeyAndTheClass(t *testing.T) {
	headers := make(chan http.Header, 1)
	properties, caFile := privateServer(t, headers)
	properties["storage.ssl.truststore.location"] = caFile
	properties["storage.aws.session.token"] = "token"
	properties["storage.s3.sse.kms.key.id"] = "alias/kafka"
	properties["storage.s3.storage.class"] = "STANDARD_IA"
	for size, class := range map[int]string{100: "", 128 << 10: "STANDARD_IA"} {
		expect(t, upload(t, properties, size), nil)
		header := <-headers
		for name, want := range map[string]string{
			"X-Amz-Security-Token":                        "token",
			"X-Amz-Server-Side-Encryption":                "aws:kms",
			"X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id": "alias/kafka",
			"X-Amz-Storage-Class":                         class,
		} {
			if got := header.Get(name); got != want {
				t.Errorf("%d bytes: %s is %q, want %q", size, name, got, want)
			}
		}
	}
}

func TestARequestCarriesItsCertificatesAndNamesNoFile(t *testing.T) {
	properties, caFile := privateServer(t, make(chan http.Header, 2))
	if err := upload(t, properties, 1); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Fatalf("without the CA: %v", err)
	}
	properties["storage.ssl.truststore.location"] = caFile
	if err := bucket.CheckRequested("", properties); err == nil || !strings.Contains(err.Error(), "only in the brokers' own configuration") {
		t.Errorf(`request that names a file: error = %v, want "only in the brokers' own configuration"`, err)
	}
	expect(t, bucket.InlineCertificates("", properties), nil)
	expect(t, bucket.CheckRequested("", properties), nil)
	const inline = "storage.ssl.truststore.certificates"
	if strings.Contains(properties[inline], "PRIVATE") {
		t.Error("the request has the file's private key")
	}
	expect(t, upload(t, properties, 1), nil)
	properties[inline] = strings.ReplaceAll(properties[inline], "\n", " ") // as in a properties file
	expect(t, upload(t, properties, 1), nil)
}
