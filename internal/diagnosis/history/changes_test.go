package history

import (
	"cmp"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/service/clients"
	"barnabas/internal/sys/audit"
)

// hostedTopic has the methods that noting a client needs.
type hostedTopic struct {
	clients.Hosted
	users atomic.Value
}

func (h *hostedTopic) Users() *atomic.Value { return &h.users }
func (h *hostedTopic) Removed() bool        { return false }

func TestOnlyAnApplicationsPurgeOfItsRepartitionTopicIsNoChange(t *testing.T) {
	for name, c := range map[string]struct {
		topic, user, address, client string // of the deletion, where it differs from the application's

		role      clients.Role
		idle      time.Duration
		isRoutine bool
	}{
		"by a reader":                      {role: clients.Reads, isRoutine: true},
		"by a writer":                      {role: clients.Writes, isRoutine: true},
		"of a foreign-key join":            {topic: "app-join-subscription-response-topic", isRoutine: true},
		"of another topic":                 {topic: "orders"},
		"by another user":                  {user: "User:bob"},
		"from another address":             {address: "192.0.2.2:5000"},
		"by a command on the same machine": {client: "adminclient-1"},
		"by a web UI on the same machine":  {client: "barnabas-ui"},
		"by a script on the same machine":  {client: "rdkafka"},
		"after the application has ended":  {idle: 10 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			r, topic, used := newRig(t), new(hostedTopic), time.Now().Add(-c.idle)
			r.o.Users = clients.NewTopics(clients.TopicsOptions{MaxEntries: 10, Find: func(string) clients.Hosted { return topic }}, used)
			app := new(clients.Table).Connect(clients.Identity{Principal: "User:app", ClientID: "app-1", Address: "192.0.2.1"}, used)
			visit := r.o.Users.Visit(app, c.role, used)
			visit.Note(topic, 1)

			r.Audited(audit.Event{
				Principal: cmp.Or(c.user, "User:app"), Address: cmp.Or(c.address, "192.0.2.1:5000"), ClientID: cmp.Or(c.client, "app-admin"),
				Action: "DeleteRecords", ResourceType: "topic", Resource: cmp.Or(c.topic, "app-by-word-repartition"),
				Values: []audit.Value{{Name: "offset.0", Text: "5"}}, Outcome: audit.Success,
			})
			if all := r.ask(eventreq.Request{All: true}).Events; len(all) != 1 || all[0].Routine != c.isRoutine {
				t.Errorf("events = %+v, want one with Routine = %v", all, c.isRoutine)
			}
		})
	}
}
