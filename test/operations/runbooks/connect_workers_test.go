//go:build interop

package runbooks

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/operation/connectors"
	"barnabas/internal/operation/records"
	"barnabas/test/support/connect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// workerSession is the workers' session.timeout.ms. It is twice the default, for a busy machine.
const workerSession = 20 * time.Second

// connectCluster is workers of Kafka Connect on a reader's cluster, with a recording of what they have written.
type connectCluster struct {
	*reader
	release   string
	kafka     *kgo.Client
	recording connect.Recording
	next      map[int32]int64 // how far the status topic is recorded
}

// worker is one process of a connectCluster.
type worker struct {
	*real.Process
	id string // host:port
}

// newConnectCluster writes the workers' properties as the manual says, and starts none.
func newConnectCluster(r *reader, release string) *connectCluster {
	properties := []string{
		"group.id=" + connect.Group, "plugin.discovery=service_load", fmt.Sprint("session.timeout.ms=", workerSession.Milliseconds()),
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.storage.StringConverter",
		"offset.flush.interval.ms=500", "offset.storage.partitions=1",
	}
	for _, store := range []string{"config", "offset", "status"} {
		properties = append(properties, store+".storage.topic=connect-"+store, store+".storage.replication.factor=1")
	}
	r.configure("save as worker.properties", strings.Join(properties, "\n")+"\n")

	r.followText(connectPage, manual.Section(r.t, connectPage, "Let workers log in"))
	return &connectCluster{reader: r, release: release, kafka: r.Client(records.ClientOptions()...), next: map[int32]int64{}}
}

// startWorker does not wait for the worker.
func (c *connectCluster) startWorker(id string, properties ...string) *worker {
	common, err := os.ReadFile(filepath.Join(c.dir, "worker.properties"))
	fixture.Check(c.t, err)
	file := fixture.PropertiesFile(c.t, append(properties, string(common), "listeners=http://"+id)...)

	classPath := real.Streams(c.t)
	if c.release != "3.9.1" { // a later worker, with the same file connectors
		jars := filepath.Join(real.Jars(c.t, c.release), "*") + ":" + filepath.Join(real.Cache(), "streams", "connect-file-3.9.1.jar")
		classPath, _ = real.Compiled(c.t, jars, "testdata/AppInfoParser.java")
	}
	command := real.QuickJava("256m", real.Log4j(c.t), "-cp", classPath, "org.apache.kafka.connect.cli.ConnectDistributed", file)
	return &worker{real.Start(c.t, "connect-"+id, command), id}
}

// ask reports whether the REST API has accepted a request, and decodes its response.
func (w *worker) ask(method, path, body string, into any) bool {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+w.id+path, strings.NewReader(body))
	if err != nil {
		return false
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode < http.StatusMultipleChoices && (into == nil || json.NewDecoder(response.Body).Decode(into) == nil)
}

func (w *worker) awaitHealthy() {
	w.UntilRunning(2*patience, "the worker to be healthy", func() bool { return w.ask(http.MethodGet, "/health", "", nil) })
}

// create adds a connector whose config has these JSON members.
func (w *worker) create(name, format string, args ...any) {
	config := "{" + fmt.Sprintf(format, args...) + "}"
	w.UntilRunning(patience, "the connector "+name, func() bool { return w.ask(http.MethodPut, "/connectors/"+name+"/config", config, nil) })
}

// states returns what the REST API reports, or nothing after an error.
func (w *worker) states() connect.States {
	type part struct {
		ID     int
		State  string
		Worker string `json:"worker_id"`
	}
	var all map[string]struct {
		Status struct {
			Connector part
			Tasks     []part
		}
	}
	w.ask(http.MethodGet, "/connectors?expand=status", "", &all)

	states := connect.States{}
	for name, c := range all {
		states.Add(name, -1, c.Status.Connector.State, c.Status.Connector.Worker)
		for _, task := range c.Status.Tasks {
			states.Add(name, task.ID, task.State, task.Worker)
		}
	}
	return states
}

// listed returns the confirmed states of "barnabas connectors list".
func (c *connectCluster) listed() connect.States {
	var l connectors.Listing
	fixture.Check(c.t, json.Unmarshal([]byte(c.Run("connectors list -o json")), &l))
	states := connect.States{}
	for _, one := range l.Connectors {
		for _, p := range one.Parts {
			if one.Unconfirmed == "" {
				states.Add(one.Name, p.Task, string(p.State), p.Worker)
			}
		}
	}
	return states
}

// awaitScene waits until the REST API has the states of some parts, and the command agrees with it
// on all but a killed worker's. It adds that moment to the recording.
func (c *connectCluster) awaitScene(scene connect.Scene, live *worker, states map[string]string) {
	c.t.Helper()
	c.Eventually(func() error {
		scene.REST = live.states()
		for part, want := range states {
			if !strings.HasPrefix(scene.REST[part], want) {
				return fmt.Errorf("%s: REST reports %s as %q, want %s", scene.Name, part, scene.REST[part], want)
			}
		}

		// The command comes last, so that it would notice a change during the recording.
		scene.Members = c.members()
		c.recordStatusTopic()
		if got := c.listed(); len(got) == 0 || len(scene.Members) == 0 || !maps.Equal(got, scene.Want()) {
			return fmt.Errorf("%s: listed states = %v, want %v", scene.Name, got, scene.Want())
		}
		return nil
	})

	scene.Records = len(c.recording.Records)
	c.recording.Scenes = append(c.recording.Scenes, scene)
}

// members returns none unless the group is stable.
func (c *connectCluster) members() (members []connect.Member) {
	request := kmsg.DescribeGroupsRequest{Groups: []string{connect.Group}}
	response, err := request.RequestWith(c.Context(), c.kafka)
	fixture.Check(c.t, err)
	for _, m := range response.Groups[0].Members {
		if response.Groups[0].State == "Stable" {
			members = append(members, connect.Member{Metadata: m.ProtocolMetadata, Assignment: m.MemberAssignment})
		}
	}
	return members
}

func (c *connectCluster) recordStatusTopic() {
	query := records.Query{Topic: connect.StatusTopic, Resume: maps.Clone(c.next)}
	fixture.Check(c.t, query.Run(c.Context(), c.kafka, c))
}

// Record implements records.Sink.
func (c *connectCluster) Record(r records.Record) error {
	record := connect.Record{Key: string(r.Key)}
	if r.Value != nil {
		record.Value = new(strings.ReplaceAll(string(r.Value), c.dir, "/srv"))
	}
	c.recording.Records = append(c.recording.Records, record)
	c.next[r.Partition] = r.Offset + 1
	return nil
}

// Progress implements records.Sink.
func (*connectCluster) Progress(_, _ int64) {}

// Warning implements records.Sink.
func (c *connectCluster) Warning(message string) { c.t.Log(message) }

func (c *connectCluster) saveRecording(t *testing.T) {
	data, err := json.MarshalIndent(c.recording, "", " ")
	fixture.Check(t, err)
	fixture.Check(t, os.WriteFile("../../support/connect/testdata/"+c.release+".json", append(data, '\n'), 0o644))
}
