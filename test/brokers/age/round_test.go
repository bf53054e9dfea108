//go:build interop && soak

package age

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// prefix begins the name of everything that a round creates.
	prefix   = "aged-"
	password = "a password of the test"
	patience = 3 * time.Minute
)

// runRound creates and uses things under fresh names, lets the backup and the standby copy them, and removes them.
func runRound(t *testing.T, primary, standby *fixture.Secured, round int) {
	source, copied := primary.In(t), standby.In(t)
	var names []string
	for i := range namesPerRound {
		names = append(names, fmt.Sprintf("%s%d-%d", prefix, round, i))
	}

	for i, name := range names {
		create(source, name)
		app := primary.Login(name, password).In(t)
		writeInTransaction(app, name)
		consumeInEachGroup(app, name)
		joinStreamsGroup(app, name)
		visitUI(t, primary, 1+i%len(primary.Nodes), name)
	}

	source.Run("backup now")
	for _, name := range names {
		fixture.Equal(t, copied.Read(name, 0), "0:k=v")
		copied.AwaitCommitted(name+"-classic", name, 1)
	}

	for _, name := range names {
		remove(source, name)
	}
	for _, u := range []fixture.User{source, copied} {
		u.Run("topics delete --topic .*" + prefix + ".*")
		u.AwaitGone("topics list", prefix)
	}
	source.AwaitGone("groups list", prefix)
	source.AwaitGone("transactions list", prefix)
	source.Run("backup now")
}

// create makes a topic with its queue, its schema and its user.
func create(admin fixture.User, name string) {
	write := func(file, text string) string {
		path := filepath.Join(admin.T().TempDir(), file)
		fixture.Check(admin.T(), os.WriteFile(path, []byte(text), 0o600))
		return path
	}

	admin.CreateTopic(name, 2)
	admin.Run(fmt.Sprintf("share-groups create %s-share --topic %[1]s", name))
	schema := fmt.Sprintf(`{"type":"record","name":%q,"fields":[]}`, strings.ReplaceAll(name, "-", "_"))
	admin.Run("schemas register " + name + "-value -f " + write("value.avsc", schema))
	admin.Run(fmt.Sprintf("users create %s --produce %[1]s --consume %[1]s --group %[1]s-* --transactional-id %[1]s --password-file %s",
		name, write("password", password)))
}

// remove leaves the topics to its caller, and the transactional id to its expiry.
func remove(admin fixture.User, name string) {
	client := admin.Admin()
	for _, kind := range []string{"classic", "consumer", "share", "streams"} {
		admin.Eventually(func() error {
			deleted, err := client.DeleteGroups(admin.Context(), name+"-"+kind)
			if err != nil || deleted.Error() == kerr.GroupIDNotFound { // an empty group without offsets expires
				return err
			}
			return deleted.Error()
		})
	}

	// A group's configs outlive it, so the queue's are replaced with none.
	reset := kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name + "-share"},
	}}
	response, err := reset.RequestWith(admin.Context(), admin.Client())
	fixture.Check(admin.T(), err)
	fixture.Check(admin.T(), kerr.ErrorForCode(response.Resources[0].ErrorCode))

	admin.Run("schemas delete " + name + "-value")
	admin.Run("schemas delete --permanent " + name + "-value")
	admin.Run("users delete " + name)
}

func writeInTransaction(app fixture.User, name string) {
	producer := app.Client(kgo.ClientID(name), kgo.TransactionalID(name))
	defer producer.Close()
	fixture.Check(app.T(), producer.BeginTransaction())
	app.Send(producer, name, 0, "k=v")
	fixture.Check(app.T(), producer.EndTransaction(app.Context(), kgo.TryCommit))
}

// consumeInEachGroup also opens fetch sessions and share sessions, and causes a dead letter.
func consumeInEachGroup(app fixture.User, name string) {
	t := app.T()
	for kind, options := range map[string][]kgo.Opt{
		"classic":  {kgo.ConsumerGroup(name + "-classic")},
		"consumer": {kgo.ConsumerGroup(name + "-consumer"), kgo.ServerSideBalancer()},
		"share":    {kgo.ShareGroup(name + "-share")},
	} {
		member := app.Client(append(options, kgo.ClientID(name), kgo.ConsumeTopics(name), kgo.FetchMaxWait(100*time.Millisecond))...)
		var records []*kgo.Record
		real.Until(t, patience, "a record in the "+kind+" group of "+name, func() bool {
			records = member.PollRecords(app.Context(), 1).Records()
			return len(records) > 0
		})

		if kind == "share" {
			records[0].Ack(kgo.AckReject)
			fixture.Check(t, member.FlushAcks(app.Context()))
		} else {
			fixture.Check(t, member.CommitRecords(app.Context(), records...))
		}
		member.Close()
	}
}

// joinStreamsGroup joins and leaves again.
func joinStreamsGroup(app fixture.User, name string) {
	client := app.Client(kgo.ClientID(name))
	defer client.Close()

	group, none := name+"-streams", []kmsg.TaskIDs{}
	join := &kmsg.StreamsGroupHeartbeatRequest{
		Group: group, MemberID: name, ProcessID: &name, RebalanceTimeoutMillis: 60_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{name}},
		}},
	}
	leave := &kmsg.StreamsGroupHeartbeatRequest{Group: group, MemberID: name, MemberEpoch: -1}

	for _, request := range []*kmsg.StreamsGroupHeartbeatRequest{join, leave} {
		app.Eventually(func() error {
			coordinator := kadm.NewClient(client).FindGroupCoordinators(app.Context(), group)[group]
			response, err := request.RequestWith(app.Context(), client.Broker(int(coordinator.NodeID)))
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(response.ErrorCode)
		})
	}
}

// visitUI logs in to a node's web UI, reads a page and logs out.
func visitUI(t *testing.T, c *fixture.Secured, node int, name string) {
	var session struct{ Token string }
	send := func(method, path, body string) []byte {
		request, err := http.NewRequestWithContext(c.Context(), method, "https://"+c.Address(node, fixture.UIPort)+path, strings.NewReader(body))
		fixture.Check(t, err)
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Authorization", "Bearer "+session.Token)
		return fetch(t, c, request)
	}

	login := send("POST", "/api/login", fmt.Sprintf(`{"user":%q,"password":%q}`, name, password))
	fixture.Check(t, json.Unmarshal(login, &session))
	send("GET", "/api/topics", "")
	send("POST", "/api/logout", "{}")
}

// fetch returns the body of a successful response, and leaves no connection open.
func fetch(t *testing.T, c *fixture.Secured, request *http.Request) []byte {
	transport := http.Transport{DialTLSContext: c.DialTLS, DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	fixture.Check(t, err)
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	fixture.Check(t, err)
	if response.StatusCode >= http.StatusMultipleChoices {
		t.Fatalf("%s: status = %d, want success: %s", request.URL, response.StatusCode, body)
	}
	return body
}
