package connect

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"barnabas/internal/operation"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Replay is a scene of Connect 3.9.1 on a cluster, with a stand-in for the workers' REST API.
// That accepts each change, and reports its goal for the connector's tasks. Unlike real workers, it
// keeps the tasks of a stopped connector, since the group's assignment does not change.
type Replay struct {
	URL string

	t        testing.TB
	user     fixture.User
	producer *kgo.Client
	scene    Scene
	members  []string

	mu struct {
		sync.Mutex
		requests []string
		override http.HandlerFunc
	}
}

// Play creates the status topic, and lets the scene's workers join their group until the test ends.
func Play(u fixture.User, scene string) *Replay {
	t := u.T()
	t.Helper()
	recording := Recorded(t, Releases[0])
	r := &Replay{t: t, user: u, scene: recording.Scene(t, scene), producer: u.Client(kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))}

	u.CreateTopic(StatusTopic, 5, "cleanup.policy=compact")
	r.Write(StatusTopic, recording.Records[:r.scene.Records]...)
	r.members = Join(u, Group, r.scene.Members...)

	cluster, err := operation.DescribeBrokers(u.Context(), r.producer)
	fixture.Check(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) { r.serve(w, request, *cluster.ClusterID) }))
	t.Cleanup(server.Close)
	r.URL = server.URL
	return r
}

// Write produces records, each to the partition of its key. Any goroutine may call it.
func (r *Replay) Write(topic string, records ...Record) {
	var all []*kgo.Record
	for _, record := range records {
		one := &kgo.Record{Topic: topic, Key: []byte(record.Key)}
		if record.Value != nil {
			one.Value = []byte(*record.Value)
		}
		all = append(all, one)
	}
	if err := r.producer.ProduceSync(r.user.Context(), all...).FirstErr(); err != nil {
		r.t.Errorf("writing to %s failed: %v", topic, err)
	}
}

// Report writes a state for each part of a connector. Only the tasks get a trace.
func (r *Replay) Report(connector, state, trace string) {
	for part, reported := range r.scene.REST {
		task, ok := strings.CutPrefix(part, connector+"/")
		if !ok {
			continue
		}

		_, worker, _ := strings.Cut(reported, " ")
		value, _ := json.Marshal(map[string]any{"state": state, "trace": trace, "worker_id": worker, "generation": 99})
		record := Record{"status-task-" + connector + "-" + task, new(string(value))}
		switch {
		case task == "-1" && trace != "":
			continue
		case task == "-1":
			record.Key = "status-connector-" + connector
		}
		r.Write(StatusTopic, record)
	}
}

func (r *Replay) serve(w http.ResponseWriter, request *http.Request, clusterID string) {
	user, password, _ := request.BasicAuth()
	r.mu.Lock()
	r.mu.requests = append(r.mu.requests, fmt.Sprintf("%s %s as %s:%s", request.Method, request.RequestURI, user, password))
	override := r.mu.override
	r.mu.Unlock()

	connector, change, _ := strings.Cut(strings.TrimPrefix(request.URL.Path, "/connectors/"), "/")
	switch {
	case request.URL.Path == "/":
		fmt.Fprintf(w, `{"version":"3.9.1","kafka_cluster_id":%q}`, clusterID)
	case override != nil:
		override(w, request)
	default:
		r.Report(connector, cmp.Or(map[string]string{"pause": "PAUSED", "stop": "STOPPED"}[change], "RUNNING"), "")
		w.WriteHeader(http.StatusAccepted)
	}
}

// OnChange replaces the response to changes. nil restores it.
func (r *Replay) OnChange(handle http.HandlerFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.override = handle
}

// TakeRequests returns the requests since the last call, as "METHOD URI as USER:PASSWORD".
func (r *Replay) TakeRequests() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	taken := r.mu.requests
	r.mu.requests = nil
	return taken
}

// KillWorkers empties the group, and leaves the status topic as it is.
func (r *Replay) KillWorkers() {
	r.t.Helper()
	request := kmsg.NewPtrLeaveGroupRequest()
	request.Group = Group
	for _, id := range r.members {
		request.Members = append(request.Members, kmsg.LeaveGroupRequestMember{MemberID: id})
	}
	response, err := request.RequestWith(r.user.Context(), r.producer)
	fixture.Check(r.t, err)
	fixture.Check(r.t, kerr.ErrorForCode(response.ErrorCode))
}

// Join makes a stable group of one or two workers, and returns their member ids. Their sessions outlast a test.
func Join(u fixture.User, group string, members ...Member) (ids []string) {
	t := u.T()
	t.Helper()

	var joins []func() (*kmsg.JoinGroupResponse, error)
	syncRequest := kmsg.NewPtrSyncGroupRequest()
	for _, m := range members {
		client := u.Client()
		request := kmsg.NewPtrJoinGroupRequest()
		request.Group = group
		request.ProtocolType = "connect"
		request.SessionTimeoutMillis = 20 * 60 * 1000
		request.RebalanceTimeoutMillis = 60 * 1000
		request.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "sessioned", Metadata: m.Metadata}}
		u.Eventually(func() error {
			response, err := request.RequestWith(u.Context(), client)
			if err != nil || response.ErrorCode != kerr.MemberIDRequired.Code {
				return fmt.Errorf("JoinGroup = %+v and %v, want a member id", response, err)
			}
			request.MemberID = response.MemberID
			return nil
		})

		// The first to arrive leads a generation of its own, and joins again until the other is there.
		joins = append(joins, func() (*kmsg.JoinGroupResponse, error) {
			for ctx := u.Context(); ; {
				response, err := request.RequestWith(ctx, client)
				if err != nil || response.LeaderID != request.MemberID || len(response.Members) == len(members) {
					return response, err
				}
			}
		})
		ids = append(ids, request.MemberID)
		syncRequest.GroupAssignment = append(syncRequest.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: request.MemberID, MemberAssignment: m.Assignment})
	}

	joined, errs := operation.AskAll(joins, func(join func() (*kmsg.JoinGroupResponse, error)) (*kmsg.JoinGroupResponse, error) { return join() })
	fixture.Check(t, cmp.Or(errs...))
	syncRequest.Group = group
	syncRequest.Generation = joined[0].Generation
	syncRequest.ProtocolType = joined[0].ProtocolType
	syncRequest.Protocol = joined[0].Protocol

	// The leader comes first, since the others wait for its assignment.
	others := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == joined[0].LeaderID })
	client := u.Client()
	for _, syncRequest.MemberID = range append([]string{joined[0].LeaderID}, others...) {
		response, err := syncRequest.RequestWith(u.Context(), client)
		fixture.Check(t, err)
		fixture.Check(t, kerr.ErrorForCode(response.ErrorCode))
	}
	return ids
}
