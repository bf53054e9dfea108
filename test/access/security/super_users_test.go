//go:build interop

package security

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

const (
	aclAuthorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"
	notByToken    = "is a super user with a SCRAM password"
)

func withOAuthToken(p *real.OAuthProvider, claims jwt.MapClaims) kgo.Opt {
	return kgo.SASL(oauth.Auth{Token: p.Token(jwt.SigningMethodRS256, claims)}.AsMechanism())
}

// validating has the lines of the manual's page on OAuth, without an audience.
func validating(p *real.OAuthProvider, listener string) []string {
	prefix := "listener.name." + listener + "."
	return []string{
		prefix + "sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER",
		prefix + "oauthbearer.sasl.jaas.config=" + oauthModule + " required;",
		prefix + "oauthbearer.sasl.server.callback.handler.class=" + config.OAuthValidatorClass,
		"sasl.oauthbearer.jwks.endpoint.url=" + p.URL + "/keys", "sasl.oauthbearer.expected.issuer=" + p.URL,
	}
}

func TestTheProvidersAdminIsNotTheSuperUser(t *testing.T) {
	t.Parallel()
	provider := real.StartOAuthProvider(t)
	c := fixture.Init(t, 1, fixture.With(validating(provider, "client")...), fixture.With("sasl.oauthbearer.expected.audience=kafka"))
	c.Run("users create shop")
	logIn := func(user string) error {
		return ping(t, c.Bootstrap, kgo.Dialer(c.DialTLS), withOAuthToken(provider, jwt.MapClaims{"sub": user}))
	}
	transport := &http.Transport{DialTLSContext: c.DialTLS, DisableKeepAlives: true}
	registryStatus := func(user string) int {
		request := must(http.NewRequestWithContext(c.Context(), http.MethodGet, "https://"+c.Address(1, fixture.RegistryPort)+"/subjects", nil))
		request.Header.Set("Authorization", "Bearer "+provider.Token(jwt.SigningMethodRS256, jwt.MapClaims{"sub": user}))
		response := must(transport.RoundTrip(request))
		defer response.Body.Close()
		return response.StatusCode
	}

	// A password alone keeps nobody from using a token.
	c.Eventually(func() error { return logIn("shop") })
	real.Until(t, time.Minute, "the registry takes the token of shop", func() bool { return registryStatus("shop") == http.StatusOK })

	if err := logIn("admin"); !strings.Contains(fmt.Sprint(err), notByToken) {
		t.Errorf("login with a token for admin: error = %v, want %q", err, notByToken)
	}
	if status := registryStatus("admin"); status != http.StatusUnauthorized {
		t.Errorf("the registry's status for a token for admin = %d, want 401", status)
	}
	c.Run("topics create with-the-password")
}

func TestTheRealmsAdminIsNotTheSuperUser(t *testing.T) {
	kdc := real.StartKDC(t)
	t.Setenv("KAFKA_OPTS", "-Djava.security.krb5.conf="+kdc.Config)
	address := "localhost:" + real.FreePort(t)
	c := fixture.Single(t, "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+address, "sasl.enabled.mechanisms=GSSAPI",
		"listener.name.sasl_plaintext.gssapi.sasl.jaas.config="+kdc.Login(t, "kafka/localhost"),
		aclAuthorizer, "super.users=User:ANONYMOUS;User:admin;User:kafka")
	listAs := func(principal string) string {
		return "topics list --command-config " + fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=GSSAPI",
			"sasl.kerberos.service.name=kafka", "sasl.jaas.config="+kdc.Login(t, principal))
	}
	asAdmin, asBroker := listAs("admin"), listAs("kafka/other")
	c.At(address).Run(asAdmin) // this super user has no other login

	c.Run("users create kafka")
	c.Run("users create admin")
	c.At(address).Await(asAdmin, "Authentication failed")
	c.Node(1).UntilRunning(time.Minute, "logs the cause", func() bool { return strings.Contains(c.Node(1).Output(), notByToken) })
	c.At(address).Run(asBroker)
}

func TestBrokersChangeBetweenAPasswordAndTokensOfTheSameName(t *testing.T) {
	t.Parallel()
	provider, zk := real.StartOAuthProvider(t), real.StartKeeper(t).Addr
	addSCRAMUser(t, zk, "broker")
	addSCRAMUser(t, zk, "admin")
	properties := slices.Concat(between(zk, "SCRAM-SHA-512"), oauthProperties(provider, "sasl_plaintext"), []string{
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512,OAUTHBEARER", aclAuthorizer, "super.users=User:broker;User:admin",
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=" + passwordEntry(scramModule, "broker"),
		"listener.name.sasl_plaintext.connections.max.reauth.ms=0",
	})
	brokers := []*real.BarnabasBroker{real.Barnabas(t, 1, properties...), real.Barnabas(t, 2, properties...)}

	for i, step := range []struct {
		broker    *real.BarnabasBroker
		mechanism string
	}{
		{brokers[0], "OAUTHBEARER"}, {brokers[1], "OAUTHBEARER"}, {brokers[0], "SCRAM-SHA-512"}, {brokers[1], "SCRAM-SHA-512"},
	} {
		step.broker.Stop()
		step.broker.Override("sasl.mechanism.inter.broker.protocol=" + step.mechanism)
		step.broker.Restart(t)
		replicatesBothWays(t, fixture.UserOf(t, step.broker.Addr).As(nil, asUser("admin")), fmt.Sprint("step-", i))

		// The exemption is for the brokers' name only.
		if err := ping(t, step.broker.Addr, withOAuthToken(provider, jwt.MapClaims{"sub": "admin"})); !strings.Contains(fmt.Sprint(err), notByToken) {
			t.Errorf("step %d: login with a token for admin: error = %v, want %q", i, err, notByToken)
		}
	}
}

// replicatesBothWays writes to a new topic of which each of two brokers leads one partition and follows the other.
func replicatesBothWays(t *testing.T, u fixture.User, topic string) {
	t.Helper()
	u.AwaitLiveBrokers(2)
	u.Eventually(func() error {
		_, err := u.Admin().CreateTopic(u.Context(), 2, 2, map[string]*string{"min.insync.replicas": new("2")}, topic)
		return err
	})
	for partition := range int32(2) {
		u.Send(u.Client(), topic, partition, "k=v")
	}
}

func TestAListenerWithoutAnAudienceTakesOnlyTokensThatNameNone(t *testing.T) {
	t.Parallel()
	provider, address := real.StartOAuthProvider(t), "127.0.0.1:"+real.FreePort(t)
	c := fixture.Single(t, append(validating(provider, "sasl_plaintext"), "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+address,
		"sasl.oauthbearer.allow.unverified.audience=true")...)

	c.Eventually(func() error { return ping(t, address, withOAuthToken(provider, jwt.MapClaims{"aud": nil})) })
	if ping(t, address, withOAuthToken(provider, jwt.MapClaims{"aud": "another-application"})) == nil {
		t.Error("the token of another application logs in")
	}
}
