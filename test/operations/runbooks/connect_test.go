//go:build interop

package runbooks

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"
)

func TestConnectDeliversWithTheFilesOfUsersCreate(t *testing.T) {
	const page = "docs/develop/clients.md"
	r := newReader(t, 1)
	rest := "http://127.0.0.1:" + real.FreePort(t)

	properties := []string{
		"group.id=connect-cluster", "listeners=" + rest, "plugin.discovery=service_load",
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.storage.StringConverter",
		"offset.flush.interval.ms=500", "offset.storage.partitions=1", "status.storage.partitions=1",
	}
	for _, store := range []string{"config", "offset", "status"} {
		properties = append(properties, store+".storage.topic=connect-"+store, store+".storage.replication.factor=1")
	}
	r.configure("save as worker.properties", strings.Join(properties, "\n")+"\n")
	r.followText(page, manual.Section(t, page, "Kafka Connect"))

	worker := real.Start(t, "connect", real.QuickJava("256m", real.Log4j(t), "-cp", real.Streams(t),
		"org.apache.kafka.connect.cli.ConnectDistributed", filepath.Join(r.dir, "worker.properties")))
	fixture.Check(t, os.WriteFile(filepath.Join(r.dir, "Source"), []byte("3\n"), 0o600))

	for kind, topicKey := range map[string]string{"Source": "topic", "Sink": "topics"} {
		connector := fmt.Sprintf(`{"name": %q, "config": {"connector.class": "FileStream%[1]s", %q: "orders", "file": %q}}`,
			kind, topicKey, filepath.Join(r.dir, kind))
		worker.UntilRunning(2*patience, "the connector "+kind, func() bool {
			response, err := http.Post(rest+"/connectors", "application/json", strings.NewReader(connector))
			if err != nil {
				return false
			}
			defer response.Body.Close()
			return response.StatusCode == http.StatusCreated
		})
	}

	worker.UntilRunning(patience, "the source's line in the sink's file", func() bool {
		delivered, _ := os.ReadFile(filepath.Join(r.dir, "Sink"))
		return string(delivered) == "1\n2\n3\n"
	})
}
