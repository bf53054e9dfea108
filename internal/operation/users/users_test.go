package users

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"barnabas/barnabastest"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantRejection(t *testing.T, err error, reason string) {
	t.Helper()
	if _, ok := errors.AsType[*RejectedError](err); !ok || !strings.Contains(err.Error(), reason) {
		t.Errorf("got %v, want a rejection with %q", err, reason)
	}
}

// connect starts a broker that would log in to others as the user "broker".
func connect(t *testing.T) *kgo.Client {
	plain := "127.0.0.1:" + real.FreePort(t)
	barnabastest.Start(t,
		barnabastest.WithProperty("listeners", "PLAINTEXT://"+plain+",SASL_PLAINTEXT://127.0.0.1:"+real.FreePort(t)),
		barnabastest.WithProperty("inter.broker.listener.name", "SASL_PLAINTEXT"),
		barnabastest.WithProperty("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
		barnabastest.WithProperty("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512"),
		barnabastest.WithProperty("listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config",
			`org.apache.kafka.common.security.scram.ScramLoginModule required username="broker" password="secret";`),
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("super.users", "User:ANONYMOUS;User:broker"))
	client, err := kgo.NewClient(kgo.SeedBrokers(plain))
	check(t, err)
	t.Cleanup(client.Close)
	return client
}

func create(t *testing.T, client *kgo.Client, caller Caller, wanted NewUser) User {
	creation, err := PlanCreation(t.Context(), client, caller, wanted)
	check(t, err)
	_, err = creation.Apply(t.Context(), client, "secret")
	check(t, err)
	return creation.User
}

func TestAUserIsCreatedGrantedMoreAndDeleted(t *testing.T) {
	ctx := t.Context()
	client := connect(t)
	admin := Caller{User: "admin", Mechanism: "SCRAM-SHA-256"}
	user := create(t, client, admin, NewUser{Name: "app", Rights: Rights{Consume: []string{"logs.*"}}})
	_, err := PlanCreation(ctx, client, admin, NewUser{Name: "app"})
	wantRejection(t, err, "exists")
	_, err = Grant(ctx, client, user, Rights{Groups: []string{"readers"}})
	check(t, err)

	_, err = PlanDeletion(ctx, client, Caller{User: "app", Mechanism: admin.Mechanism}, "app")
	wantRejection(t, err, "lock you out")
	deletion, err := PlanDeletion(ctx, client, admin, "app")
	check(t, err)
	want := []string{"SCRAM-SHA-256", "Topic logs.*: Describe, DescribeConfigs, Read", "Group readers: Read"}
	if got := slices.Concat(deletion.Mechanisms, Summarize(deletion.ACLs)); !slices.Equal(got, want) {
		t.Errorf("the deletion covers %q, not %q", got, want)
	}
	revoked, err := deletion.Apply(ctx, client)
	check(t, err)
	access, err := Access(ctx, client)
	check(t, err)
	if len(revoked.Confirmed) != 1 || len(revoked.Warnings("app")) > 0 || len(access) > 0 {
		t.Errorf("%+v, and these ACLs remain: %v", revoked, access)
	}
	_, err = Find(ctx, client, "app")
	wantRejection(t, err, "no SCRAM user")
}

func TestTheUserOfTheBrokersIsNeverRevoked(t *testing.T) {
	client := connect(t)
	create(t, client, Caller{}, NewUser{Name: "broker"})
	planned, err := PlanRevocation(t.Context(), client, "broker")
	check(t, err)
	if !strings.Contains(planned.Obstacle, "cut them off") {
		t.Errorf("obstacle = %q, want one that says that it would cut the brokers off", planned.Obstacle)
	}
	_, err = PlanDeletion(t.Context(), client, Caller{}, "broker")
	wantRejection(t, err, "cut them off")

	// The broker does not rely on the plan.
	unplanned, err := PlanRevocation(t.Context(), client, "other")
	check(t, err)
	unplanned.user = "broker"
	if _, err := unplanned.Apply(t.Context(), client); err == nil || !strings.Contains(err.Error(), "disconnect them") {
		t.Errorf("the broker responds with %v", err)
	}
}
