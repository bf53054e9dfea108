package api

import (
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security"
	"barnabas/internal/service"
	"barnabas/internal/sys/audit"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ordinaryWork lists the APIs that change something, but not for an administrator.
var ordinaryWork = strings.Fields(`Produce JoinGroup SyncGroup Heartbeat ConsumerGroupHeartbeat ShareGroupHeartbeat
	ShareFetch ShareAcknowledge AddPartitionsToTxn AddOffsetsToTxn EndTxn TxnOffsetCommit
	StreamsGroupHeartbeat SaslHandshake SaslAuthenticate Envelope`)

var otherReads = strings.Fields(`Fetch Metadata OffsetFetch OffsetForLeaderEpoch FindCoordinator ApiVersions
	ReadShareGroupState ReadShareGroupStateSummary`)

func TestEveryAPIThatChangesAnythingIsAudited(t *testing.T) {
	for _, a := range All() {
		reads := strings.HasPrefix(a.Name, "Describe") || strings.HasSuffix(a.Name, "Describe") ||
			strings.HasPrefix(a.Name, "List") || slices.Contains(otherReads, a.Name)
		if exempt := reads || slices.Contains(ordinaryWork, a.Name); exempt != (a.Audit == nil) {
			t.Errorf("%s: set Audit if an administrator changes anything with it, and list it here otherwise", a.Name)
		}
	}
}

// auditOf returns the lines that f records.
func auditOf(t *testing.T, f func(b *Broker, q *Request)) string {
	var out strings.Builder
	b := handlersBroker(t, nil)
	b.Audit = audit.New(audit.Options{Logger: slog.New(slog.NewTextHandler(&out, nil)), Node: func() int32 { return 1 }})
	b.OwnPrincipal = func() string { return security.Anonymous }
	f(b, &Request{Conn: &Conn{RemoteAddr: "127.0.0.1:1"}, auditor: b, Finish: func(*Request) {}})
	b.Audit.Flush(time.Hour)
	return out.String()
}

func TestARequestThatEndsWithoutAResponseHasAnUnknownOutcome(t *testing.T) {
	for _, a := range All() {
		if a.Audit == nil {
			continue
		}
		in := kmsg.RequestForKey(a.Key)
		if leave, ok := in.(*kmsg.LeaveGroupRequest); ok {
			leave.Members = []kmsg.LeaveGroupRequestMember{{InstanceID: new("static")}}
		}
		if fence, ok := in.(*kmsg.InitProducerIDRequest); ok {
			fence.TransactionalID = new("payments")
		}
		got := auditOf(t, func(_ *Broker, q *Request) {
			q.ClientID = "adminclient-1"
			q.Key = a.Key
			q.beginAudit(in)
			q.Fail(ErrClosing)
		})
		if !strings.Contains(got, "action="+a.Name+" ") || !strings.Contains(got, "outcome=unknown") {
			t.Errorf("%s: audit line = %q, want that action with outcome=unknown", a.Name, got)
		}
	}
}

func TestTheOutcomeOfACommitFollowsFromItsPartitions(t *testing.T) {
	for want, codes := range map[string][2]wire.Code{
		"outcome=success values.offset.t-0=5 values.offset.t-1=5\n": {},
		"outcome=partial error=UNKNOWN_TOPIC_OR_PARTITION":          {wire.None, wire.UnknownTopicOrPartition},
		"outcome=unknown": {wire.UnknownTopicOrPartition, wire.RequestTimedOut},
		"outcome=denied":  {wire.GroupAuthorizationFailed, wire.GroupAuthorizationFailed},
	} {
		topic := kmsg.OffsetCommitRequestTopic{Topic: "t"}
		result := kmsg.OffsetCommitResponseTopic{Topic: "t"}
		for i, code := range codes {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: int32(i), Offset: 5})
			result.Partitions = append(result.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: int32(i), ErrorCode: int16(code)})
		}
		got := auditOf(t, func(_ *Broker, q *Request) {
			q.Key = kmsg.OffsetCommit.Int16()
			for _, member := range slices.Repeat([]string{"", "member"}, 20) {
				q.beginAudit(&kmsg.OffsetCommitRequest{
					Version: 8, Group: "g" + member, MemberID: member, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic},
				})
				q.Reply(&kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{result}})
			}
		})
		if strings.Count(got, "resource=g "+want) != commitsPerConnection || strings.Contains(got, "gmember") {
			t.Errorf("want %d lines with %s, and none of a member:\n%s", commitsPerConnection, want, got)
		}
	}
}

type testLink struct {
	Name  string            `audit:"resource"`
	Login map[string]string `audit:"secret"`
}

type testChange struct {
	Links    []testLink
	Password string // has no tag
	Force    bool
	DryRun   bool
}

var _ = command.Define[testChange](command.Spec{
	Name: "test.change", Changes: true, Resource: "link", Finished: command.When(func(done bool) bool { return done }),
})

func TestAPolledCommandIsLoggedAtItsStartAndEndWithoutSecrets(t *testing.T) {
	const request = `{"Links":[{"Name":"east","Login":{"a":"hunter2"}}],"Password":"hunter2","Force":true}`
	got := auditOf(t, func(b *Broker, q *Request) {
		for _, response := range []string{"false", "false", "false", "true"} {
			b.auditCommand(q, command.Lookup("test.change"), []byte(request), []byte(response), wire.None)
		}
	})
	const values = " values.links.0.login=[hidden] values.password=[hidden] values.force=true\n"
	for _, outcome := range []string{"started", "success"} {
		if strings.Count(got, "action=test.change resource_type=link resource=east outcome="+outcome+values) != 1 {
			t.Errorf("want one line that has %s:\n%s", outcome, got)
		}
	}
}

func TestTheDescriptionOfARequestIsBounded(t *testing.T) {
	topic := kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: "t", Partitions: make([]int32, 100_000)}
	dir := kmsg.AlterReplicaLogDirsRequestDir{Dir: strings.Repeat("d", 900), Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{topic}}
	got := auditOf(t, func(_ *Broker, q *Request) {
		q.Key = kmsg.AlterReplicaLogDirs.Int16()
		q.beginAudit(&kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{dir}})
		q.Fail(ErrClosing)
	})
	if len(got) > 2*maxValueBytes || !strings.Contains(got, "values.omitted=") {
		t.Errorf("%d bytes, beginning with %.200s", len(got), got)
	}
}

func TestAResourceWithoutAResultIsNotLoggedAsChanged(t *testing.T) {
	for _, in := range []kmsg.Request{
		&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "orders"}}},
		&kmsg.OffsetCommitRequest{Version: 8, Group: "billing", Generation: -1},
	} {
		got := auditOf(t, func(_ *Broker, q *Request) {
			q.Key = in.Key()
			q.beginAudit(in)
			q.Reply(in.ResponseKind())
		})
		if got != "" {
			t.Errorf("%s without partitions was logged: %s", kmsg.NameForKey(in.Key()), got)
		}
	}
}

func TestAForwardedChangeIsAuditedWithTheOutcomeOfEachTopic(t *testing.T) {
	response, err := json.Marshal([]*service.Error{nil, service.Reject(wire.TopicDeletionDisabled, "no")})
	if err != nil {
		t.Fatal(err)
	}
	got := auditOf(t, func(b *Broker, q *Request) {
		q.ClientID = "broker-2-forwarding"
		for range 2 {
			const request = `{"topics":[{"name":"a"},{"name":"b"}]}`
			b.auditCommand(q, command.Lookup("controller.delete-topics"), []byte(request), response, wire.None)
		}
	})

	for _, want := range []string{"resource=a outcome=success", "resource=b outcome=failed error=TOPIC_DELETION_DISABLED"} {
		if n := strings.Count(got, "action=controller.delete-topics resource_type=topic "+want); n != 2 {
			t.Errorf("lines with %s = %d, want 2:\n%s", want, n, got)
		}
	}
}

var _ = command.Define[string](command.Spec{Name: "test.step", Access: command.ClusterAction, Changes: true})

func TestOnlyExactRepeatsOfABrokersStepAreLeftOut(t *testing.T) {
	const requests = 2 * repeatsPerConnection
	for clientID, want := range map[string]int{"broker-2-mirror": repeatsPerConnection, "script": requests} {
		got := auditOf(t, func(b *Broker, q *Request) {
			q.ClientID = clientID
			for range requests {
				b.auditCommand(q, command.Lookup("test.step"), []byte(`"orders"`), nil, wire.None)
			}
			b.auditCommand(q, command.Lookup("test.step"), []byte(`"payments"`), nil, wire.None)
		})

		if n := strings.Count(got, "resource=orders"); n != want {
			t.Errorf("repeated lines of %s = %d, want %d:\n%s", clientID, n, want, got)
		}
		if !strings.Contains(got, "resource=payments") {
			t.Errorf("the log of %s lacks the step that differs:\n%s", clientID, got)
		}
	}
}

func TestOnlyTheRoutineRequestsOfBrokersAreLeftOut(t *testing.T) {
	const requests = 2 * repeatsPerConnection
	senders := []struct {
		principal, clientID string
		routineLines        int
	}{
		{security.Anonymous, "2", 0},
		{security.Anonymous, "broker-2-txn-marker-sender", 0},
		{security.Anonymous, "script", requests},
		{"User:other", "2", repeatsPerConnection},
	}
	isRoutine := map[kmsg.Request]bool{&kmsg.DeleteShareGroupStateRequest{}: false}
	for _, key := range []kmsg.Key{
		kmsg.LeaderAndISR, kmsg.UpdateMetadata, kmsg.ControlledShutdown, kmsg.AlterPartition, kmsg.AllocateProducerIDs,
		kmsg.WriteTxnMarkers, kmsg.InitializeShareGroupState, kmsg.WriteShareGroupState,
	} {
		isRoutine[key.Request()] = true
	}
	for version := range int16(5) {
		for _, deletes := range []bool{false, true} {
			topics := []kmsg.StopReplicaRequestTopic{{
				Topic: "orders", Partitions: []int32{0}, PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{{Delete: deletes}},
			}}
			isRoutine[&kmsg.StopReplicaRequest{Version: version, DeletePartitions: deletes && version < 3, Topics: topics}] = !deletes
		}
	}

	for in, routine := range isRoutine {
		for _, sender := range senders {
			got := auditOf(t, func(_ *Broker, q *Request) {
				q.Key = in.Key()
				q.ClientID = sender.clientID
				q.Conn.CertificatePrincipal = sender.principal
				for range requests {
					q.beginAudit(in)
					q.Fail(ErrClosing)
				}
			})

			want := requests
			if routine {
				want = sender.routineLines
			}
			if n := strings.Count(got, "msg=audit"); n != want {
				t.Errorf("lines for %T%+[1]v from %+v = %d, want %d", in, sender, n, want)
			}
		}
	}
}

func TestABrokersOwnChangesOfACLsAreAudited(t *testing.T) {
	got := auditOf(t, func(b *Broker, _ *Request) {
		b.Now = time.Now
		creation := kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "orders", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:a", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
		for _, r := range []kmsg.Request{
			&kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{creation}},
			&kmsg.DeleteACLsRequest{Version: 2, Filters: []kmsg.DeleteACLsRequestFilter{{
				ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
				Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
			}}},
		} {
			if _, err := b.Local(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}
	})
	for _, action := range []string{"CreateAcls", "DeleteAcls"} {
		if want := `principal=Broker:local address="" listener="" client_id="" action=` + action; !strings.Contains(got, want) {
			t.Errorf("audit log = %q, want it to contain %q", got, want)
		}
	}
}
