//go:build interop

package api

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// User interfaces give up when one request is missing, and clients choose by the
// versions: so the list has every version of Kafka 3.9.
func TestTheAdvertisedRequestsIncludeKafkas(t *testing.T) {
	const requestVersions = 5
	recorded := real.Recorded(t, "versions", []string{fmt.Sprint(requestVersions)}, func() (responses []string) {
		kafka, _ := real.SharedKafka(t, "3.9.1", "inter.broker.protocol.version=3.9")
		for version := range int16(requestVersions) {
			text, _ := json.Marshal(advertised(t, kafka, version)) // a map of numbers
			responses = append(responses, string(text))
		}
		return responses
	})
	ours := real.Barnabas(t, 1, "group.coordinator.rebalance.protocols=classic").Addr
	for version := range int16(requestVersions) {
		var kafka map[int16][2]int16
		if err := json.Unmarshal([]byte(recorded[version]), &kafka); err != nil || len(kafka) == 0 {
			t.Fatalf("v%d: Kafka serves %v, %v", version, kafka, err)
		}
		got := advertised(t, ours, version)
		for key, versions := range kafka {
			if have, ok := got[key]; !ok || have[0] != versions[0] || have[1] < versions[1] {
				t.Errorf("v%d: %s: Kafka serves %v, Barnabas %v", version, kmsg.NameForKey(key), versions, have)
			}
		}
	}
}

// The newest version of each API is the one in the schemas of Kafka 4.4's client.
func TestTheNewestVersionsAreThoseOfKafka4(t *testing.T) {
	jar, err := zip.OpenReader(filepath.Join(real.Jars(t, "4.4.0"), "kafka-clients-4.4.0.jar"))
	if err != nil {
		t.Fatal(err)
	}
	defer jar.Close()
	ours := advertised(t, real.Barnabas(t, 1).Addr, 4)
	schemas, _ := fs.Glob(jar, "common/message/*Request.json")
	if len(schemas) < 90 {
		t.Fatalf("only %d schemas", len(schemas))
	}
	for _, name := range schemas {
		text, _ := fs.ReadFile(jar, name)
		var schema struct {
			APIKey                int16
			ValidVersions         string
			LatestVersionUnstable bool
		}
		if err := json.Unmarshal(regexp.MustCompile(`(?m)^\s*//.*$`).ReplaceAll(text, nil), &schema); err != nil {
			t.Fatalf("parsing the message spec %s failed: %v", name, err)
		}
		newest, err := strconv.Atoi(schema.ValidVersions[strings.LastIndex(schema.ValidVersions, "-")+1:])
		if schema.LatestVersionUnstable {
			newest--
		}
		if have, served := ours[schema.APIKey]; served && err == nil && int(have[1]) != newest {
			t.Errorf("%s: Kafka's newest version is %d, ours %d", name, newest, have[1])
		}
	}
}

func advertised(t *testing.T, addr string, version int16) map[int16][2]int16 {
	r := kmsg.NewPtrApiVersionsRequest()
	r.SetVersion(version)
	r.ClientSoftwareName, r.ClientSoftwareVersion = "test", "1"
	resp := raw.Ask[*kmsg.ApiVersionsResponse](t, addr, r)
	if resp.ErrorCode != 0 {
		t.Fatalf("ApiVersions response of %s = %+v, want no error", addr, resp)
	}
	served := map[int16][2]int16{}
	for _, k := range resp.ApiKeys {
		served[k.ApiKey] = [2]int16{k.MinVersion, k.MaxVersion}
	}
	return served
}

// The tagged field by which Barnabas brokers know one another goes to those
// only, and harms nobody else. Brokers of 2.8.2 and 3.9.1 meet Barnabas in
// test/durability/replication.
//
//tier:release starts JVMs
func TestTheTaggedFieldHarmsNoClient(t *testing.T) {
	addr := real.Barnabas(t, 1).Addr
	for name, want := range map[string]bool{wire.SoftwareName: true, "apache-kafka-java": false} {
		r := kmsg.NewPtrApiVersionsRequest()
		r.SetVersion(3)
		r.ClientSoftwareName, r.ClientSoftwareVersion = name, "1"
		told := false
		resp := raw.Ask[*kmsg.ApiVersionsResponse](t, addr, r)
		resp.UnknownTags.Each(func(tag uint32, _ []byte) { told = told || tag == wire.ExtensionTag })
		if told != want {
			t.Errorf("extension tag sent to %s = %t, want %t", name, told, want)
		}
	}
	for version, class := range map[string]string{
		"2.8.2": "kafka.admin.BrokerApiVersionsCommand", "3.9.1": "kafka.admin.BrokerApiVersionsCommand", "4.1.0": "org.apache.kafka.tools.BrokerApiVersionsCommand",
	} {
		if out := real.RunTool(t, version, class, "--bootstrap-server", addr); !strings.Contains(out, "Produce(0): 0 to 13") {
			t.Errorf("the output of Kafka %s lacks \"Produce(0): 0 to 13\":\n%s", version, out)
		}
	}
	if out := real.Run(t, time.Minute, real.Kcat(t, "-b", addr, "-L", "-X", "debug=feature,protocol")); !strings.Contains(out, "broker 1 at "+addr) {
		t.Errorf("kcat prints:\n%s", out)
	}
}
