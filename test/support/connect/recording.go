// Package connect has recordings of Kafka Connect's workers, and plays them back on a cluster.
//
// TestConnectorsOfRealWorkers in test/operations/runbooks rewrites them when BARNABAS_RECORD=1 and
// BARNABAS_EVERY_VARIANT=1 are set.
package connect

import (
	"embed"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// The names in the recordings.
const (
	Group       = "connect-cluster"
	StatusTopic = "connect-status"
)

// Releases are those of Connect that were recorded.
var Releases = []string{"3.9.1", "4.4.0"}

//go:embed testdata
var recordings embed.FS

// Recording is a status topic, and the workers' group at some moments.
type Recording struct {
	Records []Record
	Scenes  []Scene
}

// Record is one of the status topic. A nil Value deletes its key.
type Record struct {
	Key   string
	Value *string
}

// Scene is a moment at which the workers were at rest.
type Scene struct {
	Name string
	// Records is how many of the recording's the topic had.
	Records int
	Members []Member
	// REST is what the REST API reported.
	REST States
	// Killed is the id of a worker that was dead, or "".
	Killed string `json:",omitempty"`
}

// Member is a worker as DescribeGroups returns it.
type Member struct{ Metadata, Assignment []byte }

// States has "STATE WORKER" by "CONNECTOR/TASK". The connector's own instance is task -1.
type States map[string]string

// Add sets the state of a task.
func (s States) Add(connector string, task int, state, worker string) {
	s[fmt.Sprintf("%s/%d", connector, task)] = state + " " + worker
}

// Want returns the true states: those of REST, except that a killed worker's are LOST.
func (s Scene) Want() States {
	want := States{}
	for part, reported := range s.REST {
		if _, worker, _ := strings.Cut(reported, " "); worker == s.Killed {
			reported = "LOST " + worker
		}
		want[part] = reported
	}
	return want
}

// Recorded returns the recording of one of Releases.
func Recorded(t testing.TB, release string) (r Recording) {
	t.Helper()
	data, err := recordings.ReadFile("testdata/" + release + ".json")
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err != nil || len(r.Scenes) == 0 {
		t.Fatalf("the recording of Connect %s has %d scenes and the error %v, want some and none", release, len(r.Scenes), err)
	}
	return r
}

// Scene returns the scene of a name.
func (r Recording) Scene(t testing.TB, name string) Scene {
	t.Helper()
	for _, s := range r.Scenes {
		if s.Name == name {
			return s
		}
	}
	t.Fatalf("the recording has no scene %q", name)
	return Scene{}
}
