//go:build interop

package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// startRegistry serves the part of the schema registry's published API that serializers use.
func startRegistry(t *testing.T) string {
	type entry = map[string]any
	var mu sync.Mutex
	var byID []entry
	const guidPrefix = "00000000-0000-4000-8000-00000000"
	subjects := map[string][]entry{}
	mux := http.NewServeMux()
	handle := func(pattern string, find func(r *http.Request) entry) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
			var found entry
			if user, password, _ := r.BasicAuth(); user != "me" || password != "secret" {
				w.WriteHeader(http.StatusUnauthorized)
			} else if found = find(r); found == nil {
				w.WriteHeader(http.StatusNotFound)
				found = entry{"error_code": 40403, "message": "Schema not found"}
			}
			_ = json.NewEncoder(w).Encode(found)
		})
	}
	nth := func(entries []entry, number string) entry {
		n, _ := strconv.Atoi(number)
		if number == "latest" || n == -1 {
			n = len(entries)
		}
		if n < 1 || n > len(entries) {
			return nil
		}
		return entries[n-1]
	}
	lookUp := func(r *http.Request, register bool) (posted entry) {
		_ = json.NewDecoder(r.Body).Decode(&posted)
		subject := r.PathValue("subject")
		for _, e := range subjects[subject] {
			if reflect.DeepEqual(e["schema"], posted["schema"]) {
				return e
			}
		}
		if !register {
			return nil
		}
		posted["subject"], posted["id"], posted["version"] = subject, len(byID)+1, len(subjects[subject])+1
		posted["guid"] = fmt.Sprint(guidPrefix, 1000+len(byID)+1)
		byID, subjects[subject] = append(byID, posted), append(subjects[subject], posted)
		return posted
	}
	handle("GET /schemas/ids/{id}", func(r *http.Request) entry { return nth(byID, r.PathValue("id")) })
	handle("GET /schemas/guids/{guid}", func(r *http.Request) entry { return nth(byID, strings.TrimPrefix(r.PathValue("guid"), guidPrefix+"1")) })
	handle("GET /subjects/{subject}/versions/{version}", func(r *http.Request) entry { return nth(subjects[r.PathValue("subject")], r.PathValue("version")) })
	handle("POST /subjects/{subject}", func(r *http.Request) entry { return lookUp(r, false) })
	handle("POST /subjects/{subject}/versions", func(r *http.Request) entry { return lookUp(r, true) })
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

//tier:release starts a browser and Python serializers
func TestRecordsOfRealSerializers(t *testing.T) {
	t.Parallel()
	addr, registry := real.Barnabas(t, 1, brokerProperties(1)...).Addr, startRegistry(t)
	for _, topic := range []string{"avro", "protobuf", "json", "headers", "local", "payments"} {
		raw.CreateTopic(t, addr, topic, 1)
	}
	python := func(action string) string {
		return real.Run(t, 3*time.Minute, real.Python(t, "testdata/serializers.py", action, addr, registry))
	}
	console := func(input, line string) (string, error) {
		cmd := exec.Command(real.Binary(t), strings.Fields(fmt.Sprintf("%s --bootstrap-server %s --property key.format=integer "+
			"--property schema.registry.url=%s --property basic.auth.user.info=me:secret", line, addr, registry))...)
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	expect := func(input, line, want string, succeeds bool) {
		t.Helper()
		if out, err := console(input, line); !strings.Contains(out, want) || succeeds != (err == nil) {
			t.Errorf("command %q: error = %v, want success: %t, and %q in:\n%s", line, err, succeeds, want, out)
		}
	}
	python("write")
	for topic, more := range map[string]string{"avro": "", "json": "", "protobuf": " --property value.schema.message=Order"} {
		produce := "console-producer --property parse.key=true --topic " + topic + more
		expect("9\t{\"amount\":\"many\"}\n", produce, "The value on line number 1 does not match", false)
		expect("9\t{\"amount\":99,\"who\":{\"name\":\"Go\"}}\n", produce, "", true)
		expect("", "console-consumer --from-beginning --max-messages 3 --property print.key=true --topic "+topic, "7001\t{\"amount\":", true)
	}
	if out := python("read"); !strings.Contains(out, "avro 9 99 Go\nprotobuf 9 99 Go\njson 9 99 Go\n") {
		t.Errorf("the deserializers read:\n%s", out)
	}
	expect("", "console-consumer --from-beginning --max-messages 1 --topic headers --output json", `"value":{"amount":"7"}`, true)
	expect("", "console-producer --topic avro --property parse.key=true --property value.shema.file=a.avsc", "did you mean value.schema.file?", true)
	file := filepath.Join(t.TempDir(), "order.proto")
	must(t, os.WriteFile(file, []byte(`syntax = "proto3"; message Order { string item = 1; }`), 0o600))
	expect("1\t{\"item\":\"tea\"}\n", "console-producer --topic local --property parse.key=true --property value.schema.file="+file, "", true)
	must(t, connect(t, addr).ProduceSync(t.Context(), &kgo.Record{Topic: "local", Value: []byte("\x00\x00\x00\x01\x00x")}).FirstErr())
	expect("", "console-consumer --from-beginning --max-messages 2 --topic local", `{"item":"tea"}`, true)
	expect("", "console-consumer --from-beginning --max-messages 2 --topic local", "The value at offset 1 of local-0 is printed as bytes: the schema registry responded with status 404", true)

	payer, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID("payer"), kgo.DefaultProduceTopic("payments"), kgo.TransactionTimeout(10*time.Minute))
	must(t, err)
	defer payer.Close()
	for _, value := range []string{"dropped", "kept", "pending"} {
		must(t, payer.BeginTransaction())
		must(t, payer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		if value != "pending" {
			must(t, payer.EndTransaction(t.Context(), value == "kept"))
		}
	}
	barnabas(t, "consumer-groups --bootstrap-server %s --reset-offsets --group stale --topic avro --to-earliest --execute", addr)

	const token = "a-token-of-enough-length"
	ui := startUI(t, addr, "--allow-writes", "--schema-registry", registry, "--token-file", writeFile(t, token), "--command-config", writeFile(t, "basic.auth.user.info=me:secret"))
	browse(t, "schemas.js", "UI="+urlOf(ui), "TOKEN="+token, "PLAIN_UI="+urlOf(startUI(t, addr)))
}
