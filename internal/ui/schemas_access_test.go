package ui

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/operation/acls"
	"barnabas/internal/security/acl"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

// signedIn is a session of alice.
type signedIn struct {
	server *Server
	header string
}

func (p signedIn) send(t *testing.T, path, body string) (status int, response string) {
	t.Helper()
	resp, response := call(t, p.server, "api/"+path, body, p.header)
	return resp.StatusCode, response
}

func (p signedIn) expect(t *testing.T, path, body string, want int, text string) {
	t.Helper()
	if status, got := p.send(t, path, body); status != want || !strings.Contains(got, text) {
		t.Errorf("%s %s = %d %s, want %d with %q", path, body, status, got, want, text)
	}
}

func aliceOnTopic(permission acl.Permission, op acl.Operation, pattern acl.PatternType, name string) acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{Resource: acl.Topic, Type: pattern, Name: name},
		Entry:   acl.Entry{Principal: "User:alice", Host: "*", Operation: op, Permission: permission},
	}
}

// schemaChanges returns the body of each request that changes a subject, in an order in which all succeed.
func schemaChanges(subject string) [][2]string {
	return [][2]string{
		{"register-schema", fmt.Sprintf(`{"name":%q,"format":"AVRO","text":"\"int\""}`, subject)},
		{"register-schema", fmt.Sprintf(`{"name":%q,"format":"AVRO","text":"\"long\""}`, subject)},
		{"set-compatibility", fmt.Sprintf(`{"name":%q,"level":"FULL"}`, subject)},
		{"delete-version", fmt.Sprintf(`{"name":%q,"confirm":%[1]q,"version":1}`, subject)},
		{"delete-subject", fmt.Sprintf(`{"name":%q,"confirm":%[1]q}`, subject)},
	}
}

func TestARegistryWithoutALoginIsGuardedByTheACLs(t *testing.T) {
	plain, sasl := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	barnabastest.Start(t, barnabastest.WithSchemaRegistry(),
		barnabastest.WithProperty("listeners", "PLAINTEXT://"+plain+",SASL_PLAINTEXT://"+sasl),
		barnabastest.WithProperty("sasl.enabled.mechanisms", "PLAIN"),
		barnabastest.WithProperty("listener.name.sasl_plaintext.plain.sasl.jaas.config",
			`org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`),
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("super.users", "User:ANONYMOUS"))
	admin, err := kgo.NewClient(kgo.SeedBrokers(plain))
	must(t, err)
	defer admin.Close()

	openURL := barnabastest.Start(t, barnabastest.WithSchemaRegistry()).SchemaRegistryURLs()[0]
	open, err := sr.NewClient(sr.URLs(openURL), sr.HTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}))
	must(t, err)

	signIn := func(registry string) signedIn {
		properties := map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
		s := serve(t, Options{Bootstrap: sasl, Properties: properties, Login: true, AllowWrites: true, SchemaRegistry: registry})
		token, err := s.openSession(t.Context(), "alice", "secret")
		must(t, err)
		return signedIn{s, "Authorization: Bearer " + token}
	}
	own, named := signIn(""), signIn(openURL)

	// grant waits for its last ACL, since a broker applies them in order.
	grant := func(t *testing.T, bindings ...acl.Binding) {
		marker := fmt.Sprint("marker-", rand.Uint64())
		must(t, acls.Create(t.Context(), admin, bindings))
		must(t, acls.Create(t.Context(), admin, []acl.Binding{aliceOnTopic(acl.Allow, acl.Describe, acl.Literal, marker)}))
		real.Until(t, time.Minute, "the ACLs apply", func() bool {
			status, _ := own.send(t, "subject?name="+marker, "")
			return status == http.StatusNotFound
		})
	}
	grant(t, aliceOnTopic(acl.Allow, acl.All, acl.Prefixed, "team."))

	t.Run("generated ACLs decide as in the cluster's own registry", func(t *testing.T) {
		seed := rand.Uint64()
		t.Logf("seed %d", seed)
		random := rand.New(rand.NewPCG(seed, 0))
		operations := []acl.Operation{acl.All, acl.Read, acl.Write, acl.Delete, acl.Describe, acl.Alter, acl.AlterConfigs}
		forms := []string{"%s-value", "%s-key", "%s", ":.staging:%s-value", "%s-key-value", "%s/a b.proto"}

		var bindings []acl.Binding
		var subjects []string
		for i := range 24 {
			topic := fmt.Sprintf("t%02d", i)
			subjects = append(subjects, fmt.Sprintf(forms[i%len(forms)], topic))
			for range 1 + random.IntN(4) {
				permission := []acl.Permission{acl.Allow, acl.Allow, acl.Allow, acl.Deny}[random.IntN(4)]
				pattern := []acl.PatternType{acl.Literal, acl.Prefixed}[random.IntN(2)]
				bindings = append(bindings, aliceOnTopic(permission, operations[random.IntN(len(operations))], pattern, topic))
			}
		}
		grant(t, bindings...)

		for _, subject := range subjects {
			// Brokers report no rights on a topic that the client may not describe.
			readStatus, _ := own.send(t, "subject?name="+strings.ReplaceAll(subject, " ", "+"), "")
			for _, change := range schemaChanges(subject) {
				want, _ := own.send(t, change[0], change[1])
				if readStatus == http.StatusForbidden {
					want = http.StatusForbidden
				}
				named.expect(t, change[0], change[1], want, "")
			}
		}
	})

	t.Run("a deletion is soft, and needs the name", func(t *testing.T) {
		named.expect(t, "delete-subject", `{"name":"team.soft"}`, http.StatusBadRequest, "Type the name")
		named.expect(t, "delete-version", `{"name":"team.soft","version":1}`, http.StatusBadRequest, "Type the name")
		named.expect(t, "delete-version", `{"name":"team.soft","confirm":"team.soft","version":-1}`, http.StatusBadRequest, "by its number")
		for _, change := range schemaChanges("team.soft") {
			named.expect(t, change[0], change[1], http.StatusOK, "team.soft")
		}
		for _, repeated := range schemaChanges("team.soft")[3:] {
			named.expect(t, repeated[0], repeated[1], http.StatusNotFound, "")
		}

		kept, err := open.SubjectVersions(sr.WithParams(t.Context(), sr.ShowDeleted), "team.soft")
		if want := []int{1, 2}; err != nil || !slices.Equal(kept, want) {
			t.Errorf("soft-deleted versions = %v (%v), want %v", kept, err, want)
		}
	})

	t.Run("neither an alias nor a name reaches another subject", func(t *testing.T) {
		_, err := open.RegisterSchema(t.Context(), "foreign-value", sr.Schema{Schema: `"int"`}, -1, -1)
		must(t, err, open.SetCompatibility(t.Context(), sr.SetCompatibility{Level: sr.CompatNone, Alias: "foreign-value"}, "team.alias")[0].Err)
		for _, change := range slices.Delete(schemaChanges("team.alias"), 2, 3) {
			named.expect(t, change[0], change[1], http.StatusBadRequest, "is an alias of foreign-value")
		}
		for _, name := range []string{":.team.:", ":.team.", ":*:team.a", "__GLOBAL", ".", "team.a/../foreign-value"} {
			for _, change := range schemaChanges(name) {
				named.expect(t, change[0], change[1], http.StatusBadRequest, "not the name of a subject")
			}
		}

		versions, err := open.SubjectVersions(t.Context(), "foreign-value")
		if want := []int{1}; err != nil || !slices.Equal(versions, want) {
			t.Errorf("versions of foreign-value = %v (%v), want %v", versions, err, want)
		}
	})

	t.Run("a revoked right ends at once", func(t *testing.T) {
		changes := schemaChanges("team.revoked-value")
		named.expect(t, changes[0][0], changes[0][1], http.StatusOK, "version 1")
		grant(t, aliceOnTopic(acl.Deny, acl.Write, acl.Literal, "team.revoked"), aliceOnTopic(acl.Deny, acl.AlterConfigs, acl.Literal, "team.revoked"))
		named.expect(t, changes[1][0], changes[1][1], http.StatusForbidden, "needs Write on the topic team.revoked")
	})

	t.Run("without a broker nothing changes", func(t *testing.T) {
		// The check of the password has its own connection, and still succeeds.
		id := named.server.sessions.find(strings.TrimPrefix(named.header, "Authorization: ")).identity
		id.kafka.Drop()
		nowhere := "127.0.0.1:" + real.FreePort(t)
		id.kafka.Open = func() (*kgo.Client, error) { return kgo.NewClient(kgo.SeedBrokers(nowhere), kgo.RequestRetries(0)) }

		for _, change := range schemaChanges("team.unanswered") {
			named.expect(t, change[0], change[1], http.StatusServiceUnavailable, "nothing was changed")
		}
		if versions, err := open.SubjectVersions(sr.WithParams(t.Context(), sr.ShowDeleted), "team.unanswered"); !isNotFound(err) {
			t.Errorf("versions = %v (%v), want no such subject", versions, err)
		}
	})
}

func TestOnlyAReportedRightAllowsAChangeOfASubject(t *testing.T) {
	all := int32(acl.Topic.Operations())
	for name, c := range map[string]struct {
		described []topicMetadata
		want      bool
	}{
		"the right":            {[]topicMetadata{{Topic: new("t"), AuthorizedOperations: 1 << acl.Write}}, true},
		"other rights":         {[]topicMetadata{{Topic: new("t"), AuthorizedOperations: all &^ (1<<acl.Write | 1<<acl.AlterConfigs)}}, false},
		"no rights":            {[]topicMetadata{{Topic: new("t")}}, false},
		"an old broker":        {[]topicMetadata{{Topic: new("t"), AuthorizedOperations: math.MinInt32}}, false},
		"a negative number":    {[]topicMetadata{{Topic: new("t"), AuthorizedOperations: -1}}, false},
		"another topic":        {[]topicMetadata{{Topic: new("u"), AuthorizedOperations: all}}, false},
		"no topic":             {nil, false},
		"rights with a denial": {[]topicMetadata{{Topic: new("t"), AuthorizedOperations: all, ErrorCode: kerr.TopicAuthorizationFailed.Code}}, false},
	} {
		if err := judgeSubjectAccess(c.described, "t", acl.Write, "This needs Write."); (err == nil) != c.want {
			t.Errorf("%s: error = %v, want allowed = %t", name, err, c.want)
		}
	}
}
