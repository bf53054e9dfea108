//go:build interop

package security

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
)

// readBundle returns the files of an archive without their top directory, and profiles decompressed.
func readBundle(t *testing.T, path string) map[string]string {
	t.Helper()
	file, err := os.Open(path)
	fixture.Check(t, err)
	defer file.Close()
	decompressed, err := gzip.NewReader(file)
	fixture.Check(t, err)
	files := map[string]string{}
	for archive := tar.NewReader(decompressed); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		fixture.Check(t, err)
		var content io.Reader = archive
		if strings.HasSuffix(header.Name, ".pprof") {
			content, err = gzip.NewReader(archive)
			fixture.Check(t, err)
		}
		data, err := io.ReadAll(content)
		fixture.Check(t, err)
		_, name, _ := strings.Cut(header.Name, "/")
		files[name] = string(data)
	}
}

func TestADebugBundleHasNoSecretOrRecord(t *testing.T) {
	t.Parallel()
	const record = "the-text-of-a-record"
	b := startAuditedBroker(t)
	b.alice.Run("configs --alter --broker-logger 1 --add-config root=DEBUG")
	b.alice.Run("topics --create --topic orders --config retention.ms=7000000")
	b.alice.Produce("orders", record+"="+record)
	fixture.Equal(t, b.alice.Read("orders", 0), "0:"+record+"="+record)
	b.alice.Run("configs --alter --user carol --add-config SCRAM-SHA-256=[password=" + secretMark + "carol]")
	b.alice.Run("configs --alter --broker 1 --add-config listener.name.sasl_plaintext.ssl.key.password=" + secretMark + "key")
	b.expect(t, "alice", "ssl.key.password")

	path := filepath.Join(t.TempDir(), "bundle.tar.gz")
	b.bob.Fails("debug-bundle --file "+path, "Alter on the cluster")
	b.alice.Fails("debug-bundle --profile-seconds 31 --file "+path, "from 0 to 30")
	fixture.Lacks(t, b.alice.Run("debug-bundle --profile-seconds 1 --file "+path), "lacks")
	b.alice.Fails("debug-bundle --file "+path, "exists")

	files := readBundle(t, path)
	for name, text := range map[string]string{
		"manifest.json":         `"1": "Barnabas 0.`,
		"problems.json":         "[",
		"metadata.json":         "orders",
		"topic-configs.json":    `"retention.ms": "7000000"`,
		"node-1/process.json":   `"release": "0.`,
		"node-1/properties.txt": "backup.encryption.secret=[hidden]",
		"node-1/log.txt":        "action=CreateTopics",
		"node-1/history.json":   `"text": "CreateTopics"`,
		"node-1/metrics.txt":    `topic="orders"`,
		"node-1/goroutines.txt": "barnabas/internal/server",
		"node-1/heap.pprof":     "inuse_space",
		"node-1/cpu.pprof":      "nanoseconds",
	} {
		fixture.Contains(t, files[name], text)
	}
	fixture.Contains(t, files["node-1/properties.txt"], "schema.registry.listen="+b.registry, "ssl.key.password=[hidden]")
	for name, content := range files {
		if strings.Contains(content, secretMark) || strings.Contains(content, record) {
			t.Errorf("%s has a secret or a record", name)
		}
	}
}

//tier:release runs a cluster to check a report
func TestADebugBundleNamesTheNodesThatItLacks(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3)
	c.Node(3).Stop()
	path := filepath.Join(t.TempDir(), "bundle.tar.gz")
	out := c.At(c.Node(1).Addr).Run("debug-bundle --profile-seconds 0 --file " + path)
	fixture.Contains(t, out, "It lacks node 3")
	files := readBundle(t, path)
	fixture.Contains(t, files["manifest.json"], `"missing_nodes": { "3":`)
	fixture.Contains(t, files["node-1/properties.txt"], "process.roles")
}
