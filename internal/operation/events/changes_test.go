package events

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// auditedActions reads the definitions, since this package may not import the server's. Those of the
// commands are spread over many packages, so it takes them from the page that is generated from their table.
func auditedActions(t *testing.T) (names []string) {
	files, _ := filepath.Glob("../../api/*.go")
	for _, file := range files {
		for _, api := range regexp.MustCompile(`(?s)register\(API\{.*?Name: "(\w+)".*?\n\}\)`).FindAllStringSubmatch(read(t, file), -1) {
			if strings.Contains(api[0], "\tAudit:") && !strings.HasSuffix(file, "_test.go") {
				names = append(names, api[1])
			}
		}
	}

	commands := read(t, "../../../docs/reference/admin-requests.md")
	for _, row := range regexp.MustCompile("(?m)^\\| `([\\w.-]+)` \\|.* \\| yes \\|").FindAllStringSubmatch(commands, -1) {
		names = append(names, row[1])
	}

	copyPath := regexp.MustCompile(`CopyPath = (".*")`).FindStringSubmatch(read(t, "../../registry/catalog/copy.go"))[1]
	routes := strings.ReplaceAll(read(t, "../../registry/routes.go"), "catalog.CopyPath", copyPath)
	for _, route := range regexp.MustCompile(`\{"(\w+)", "(.*)", (.*)\},`).FindAllStringSubmatch(routes, -1) {
		if route[1] != "GET" && !strings.Contains(route[3], "static") && !strings.Contains(route[3], "onlyReads") {
			names = append(names, route[1]+" /"+route[2])
		}
	}
	return names
}

func TestEveryAuditedActionIsSaidInPlainWords(t *testing.T) {
	audited := auditedActions(t)
	for action := range actions {
		if !slices.Contains(audited, action) {
			t.Errorf("actions has %q, which is not audited", action)
		}
	}

	for _, action := range audited {
		if actions[action] == nil {
			t.Errorf("%q is audited, and has no phrase in actions", action)
			continue
		}
		text := linesOf(change(0, action, "topic t"))[0].Text
		if strings.Contains(text, action) || strings.Contains(text, "%") {
			t.Errorf("sentence of %s = %q, want one without the action's name or a placeholder", action, text)
		}
	}
}

func TestAChangeSaysWhoDidWhat(t *testing.T) {
	acl := []string{"resource_type=Topic", "pattern_type=PREFIXED", "principal=User:app", "host=*", "operation=Read", "permission=ALLOW"}
	ending := func(outcome string) eventreq.Event {
		e := change(0, "DeleteTopics", "topic a")
		e.Outcome = outcome
		return e
	}
	by := func(user, client string) eventreq.Event {
		e := change(0, "DeleteTopics", "topic a")
		e.User, e.Client, e.Address = user, client, "10.0.0.7"
		return e
	}

	for want, e := range map[string]eventreq.Event{
		"bob set retention.ms of clicks from 3d to 20s": change(0, "IncrementalAlterConfigs", "topic clicks", "retention.ms=259200000>20000"),
		"bob set retention.bytes of a from 1GiB to unlimited, segment.ms from 1500 to the default": change(0, "AlterConfigs", "topic a",
			"kept=1>1", "retention.bytes=1073741824>-1", "segment.ms=1500>[default]"),
		"bob set ssl.key.password of broker 1 to a hidden value": change(0, "AlterConfigs", "broker 1", "ssl.key.password=[hidden]>[hidden]"),
		"bob set cleanup.policy of a to include compact (it was delete)": change(0, "IncrementalAlterConfigs", "topic a",
			"append.cleanup.policy=delete>compact"),
		"bob set log.retention.ms of all brokers to 1h": change(0, "IncrementalAlterConfigs", "broker ", "log.retention.ms=3600000"),
		"bob created topic a with 3 partitions, retention.ms=1d": change(0, "CreateTopics", "topic a",
			"partitions=3", "replication_factor=-1", "retention.ms=86400000"),
		"bob grew topic a from 1 to 6 partitions": change(0, "CreatePartitions", "topic a", "partitions=1>6"),
		"bob moved group g back by 1,500 records (a-b-0 from 1000 to 0, a-b-1 from 500 to 0)": change(0, "OffsetCommit", "group g",
			"offset.a-b-1=500>0", "offset.a-b-0=1000>0", "offset.a-b-2=0>0"),
		"bob moved group g forward, past 7 records (a-0 from 3 to 10)": change(0, "OffsetCommit", "group g", "offset.a-0=3>10"),
		"bob deleted group g (a-0 was at 3)":                           change(0, "DeleteGroups", "group g", "offset.a-0=3>[deleted]"),
		"bob granted app Read on topic shop.*":                         change(0, "CreateAcls", "acl shop.", acl...),
		"bob took from app Read on topic shop.*":                       change(0, "DeleteAcls", "acl shop.", acl...),
		"bob deleted the password of user app":                         change(0, "AlterUserScramCredentials", "user app", "SCRAM-SHA-512=[deleted]"),
		"bob failed over the topics of the mirror link east":           change(0, "mirror.failover", "link east"),
		"bob changed topic a (OfALaterRelease)":                        change(0, "OfALaterRelease", "topic a"),

		"bob tried to delete topic a, but was denied":                               ending("denied TOPIC_AUTHORIZATION_FAILED"),
		"bob tried to delete topic a, which failed (unknown topic or partition)":    ending("failed UNKNOWN_TOPIC_OR_PARTITION"),
		"bob tried to delete topic a, which may have succeeded (request timed out)": ending("unknown REQUEST_TIMED_OUT"),
		"bob (client cleanup.sh) deleted topic a":                                   by("User:bob", "cleanup.sh"),
		"someone at 10.0.0.7 deleted topic a":                                       by("User:ANONYMOUS", ""),
		"someone outside the team deleted topic a":                                  by(eventreq.Outsider, ""),
	} {
		expectTexts(t, linesOf(e), want)
	}
}

func TestNoSentenceHasAControlCharacter(t *testing.T) {
	const text = "a\x1b[2J\r\n\t\u009b\u202e\xff%s"
	hostile := eventreq.Event{
		Node: 1, Time: at(0), Until: at(1), Count: 1, Text: text, User: text, Client: text, Address: text, Topics: []string{text},
		Resource: problem.Resource{Kind: problem.KindGroup, Name: text},
	}
	for _, name := range []string{text, "partitions", "offset." + text + "-0", "replicas." + text, "principal", "operation", "goal.remove"} {
		hostile.Values = append(hostile.Values, eventreq.Value{Name: name, Old: "1", New: text})
	}

	peaks := []Peak{{Name: text, User: text, Client: text}}
	texts := Peaks{Writes: peaks, Lags: peaks}.Describe(time.Local)
	texts = append(texts, missingPart(1, GapFailed, text).missing.Reason)
	add := func(e eventreq.Event) {
		other, later := e, e
		other.Resource.Name += "2"
		later.Time, later.Until = at(100), at(101)
		for _, line := range slices.Concat(linesOf(e, other), linesOf(e, later)) {
			texts = append(texts, line.Line())
		}
	}
	for _, hostile.Kind = range append(slices.Collect(maps.Keys(sentences)), text) {
		add(hostile)
	}
	hostile.Kind, hostile.Until, hostile.Outcome = eventreq.Change, 0, "failed "+text
	for hostile.Text = range actions {
		add(hostile)
	}

	for _, line := range texts {
		if strings.ContainsFunc(line, func(r rune) bool { return !strconv.IsGraphic(r) }) {
			t.Errorf("line = %q, want only graphic characters", line)
		}
	}
}

func TestStoppingAReplicaDiffersFromDeletingIt(t *testing.T) {
	expectTexts(t, linesOf(change(0, "StopReplica", "topic a", "replica.0=stop"), change(9, "StopReplica", "topic b", "replica.0=stop", "replica.1=delete")),
		"bob stopped a broker's replicas of topic a, as the controller does", "bob deleted a broker's replicas of topic b, as the controller does")
}
