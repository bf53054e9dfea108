//go:build interop

package security

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/security"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	oauthModule  = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
	oauthHandler = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"
	tokenKey     = "delegation.token.secret.key=" + secretMark + "tokens"
)

// endpoints are the listeners of one broker of a securedCluster.
type endpoints struct {
	ssl      string // client certificates
	sasl     string // SASL_SSL with every mechanism
	internal string // SASL_PLAINTEXT with GSSAPI, which the brokers use, and unsigned OAUTHBEARER
}

// securedCluster is Kafka 3.9.1 and Barnabas with the same security settings.
type securedCluster struct {
	stores       javaStores
	kdc          *real.KDC
	provider     *real.OAuthProvider
	apache, ours endpoints
	broker       *real.BarnabasBroker
	admin        *kadm.Client // a super user
	zk           string
}

// withJavaOptions passes system properties to the JVMs that start starts, and for
// the rest of the test to Barnabas.
func withJavaOptions(t *testing.T, options string, start func()) {
	t.Setenv("KAFKA_OPTS", options)
	t.Setenv("JDK_JAVA_OPTIONS", options)
	start()
	t.Setenv("JDK_JAVA_OPTIONS", "")
}

func barnabas(t *testing.T, args ...string) string {
	t.Helper()
	return real.Run(t, 2*time.Minute, exec.Command(real.Binary(t), args...))
}

func addSCRAMUser(t *testing.T, zk, user string) {
	t.Helper()
	barnabas(t, "configs", "--zookeeper", zk, "--alter", "--entity-type", "users", "--entity-name", user,
		"--add-config", fmt.Sprintf("SCRAM-SHA-256=[password=%s],SCRAM-SHA-512=[password=%[1]s]", secretMark+user))
}

func passwordEntry(module, user string) string {
	return fmt.Sprintf("%s required username=%q password=%q;", module, user, secretMark+user)
}

func oauthEntry(user string) string {
	return fmt.Sprintf("%s required clientId=%q clientSecret=%q;", oauthModule, user, secretMark+user)
}

func oauthProperties(p *real.OAuthProvider, listener string) []string {
	prefix := "listener.name." + listener + ".oauthbearer."
	return []string{
		prefix + "sasl.jaas.config=" + oauthEntry("broker"), prefix + "sasl.login.callback.handler.class=" + oauthHandler,
		prefix + "sasl.server.callback.handler.class=" + config.OAuthValidatorClass, "sasl.oauthbearer.token.endpoint.url=" + p.URL + "/token",
		prefix + "sasl.oauthbearer.jwks.endpoint.url=" + p.URL + "/keys", prefix + "sasl.oauthbearer.expected.audience=other,kafka",
		"listener.name." + listener + ".sasl.oauthbearer.expected.issuer=" + p.URL,
	}
}

func startSecuredCluster(t *testing.T) *securedCluster {
	c := &securedCluster{stores: keytoolStores(t), kdc: real.StartKDC(t), provider: real.StartOAuthProvider(t), zk: real.StartKeeper(t).Addr}
	properties := func(e *endpoints) []string {
		*e = endpoints{"localhost:" + real.FreePort(t), "localhost:" + real.FreePort(t), "localhost:" + real.FreePort(t)}
		return slices.Concat(c.stores.brokerProperties(), oauthProperties(c.provider, "sasl"), []string{
			"zookeeper.connect=" + c.zk, "inter.broker.protocol.version=3.9", "inter.broker.listener.name=INTERNAL",
			"listeners=PLAINTEXT://{addr},SSL://" + e.ssl + ",SASL://" + e.sasl + ",INTERNAL://" + e.internal,
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,SASL:SASL_SSL,INTERNAL:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=GSSAPI,PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER", "listener.name.internal.sasl.enabled.mechanisms=GSSAPI,OAUTHBEARER",
			"listener.name.internal.oauthbearer.sasl.jaas.config=" + oauthModule + ` required unsecuredLoginStringClaim_sub="broker";`,
			"listener.name.internal.oauthbearer.sasl.server.callback.handler.class=" + config.OAuthUnsecuredClass,
			"sasl.kerberos.service.name=kafka", "sasl.kerberos.principal.to.local.rules=RULE:[2:$1-$2](App-.*)s/App-(.*)/$1/g/L,DEFAULT",
			"ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:^CN=(.*?),OU=Apps$/$1/L,RULE:(?=.*Twice).*/x/,DEFAULT",
			"ssl.enabled.protocols=TLSv1.3,TLSv1.2,TLSv1.1", "listener.name.ssl.ssl.cipher.suites=TLS_AES_256_GCM_SHA384",
			"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:kafka;User:ANONYMOUS", tokenKey,
		})
	}
	service := c.kdc.Login(t, "kafka/localhost")
	file := writeLines(t, "KafkaServer {", service, "};", "sasl.KafkaServer {", service, scramModule+" required;",
		plainModule+` required user_plain="`+secretMark+`plain";`, "};")
	withJavaOptions(t, "-Djava.security.auth.login.config="+file+" -Djava.security.krb5.conf="+c.kdc.Config, func() {
		real.Kafka(t, "3.9.1", 1, c.zk, properties(&c.apache)...)
	})
	for _, user := range []string{"alice", "bob", "carol"} {
		addSCRAMUser(t, c.zk, user)
	}
	c.broker = real.Barnabas(t, 2, properties(&c.ours)...)
	c.admin = kadm.NewClient(newClient(t, c.broker.Addr))
	createOnBoth(t, c.admin, 1)
	return c
}

func newClient(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	client := must(kgo.NewClient(append(opts, kgo.SeedBrokers(addr), kgo.MetadataMinAge(100*time.Millisecond))...))
	t.Cleanup(client.Close)
	return client
}

// request goes to the client's first broker, and to no other.
func request[R kmsg.Response](t *testing.T, client *kgo.Client, r kmsg.Request) (R, error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	response, err := client.SeedBrokers()[0].Request(ctx, r)
	typed, _ := response.(R)
	return typed, err
}

func ping(t *testing.T, addr string, opts ...kgo.Opt) error {
	client := newClient(t, addr, opts...)
	defer client.Close()
	_, err := request[*kmsg.MetadataResponse](t, client, kmsg.NewPtrMetadataRequest())
	return err
}

// dial connects by TLS from 127.0.0.host. The broker limits its log per address.
func (s javaStores) dial(host byte, certificates ...tls.Certificate) kgo.Opt {
	c := keystore.ForHost(must(keystore.Files("", s.path("ca.pem")).Client()), "localhost")
	c.Certificates = certificates
	return kgo.Dialer((&tls.Dialer{Config: c, NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}}).DialContext)
}

func asUser(user string) kgo.Opt { return kgo.SASL(mechanism("SCRAM-SHA-512", user, secretMark+user)) }

func clientSettings(lines ...string) security.Client {
	properties := map[string]string{}
	for _, line := range lines {
		key, value, _ := strings.Cut(line, "=")
		properties[key] = value
	}
	return security.Client{Properties: security.FromMap(properties), JVM: config.JVMOptionsFromEnv()}
}

// grant creates ACLs and waits until brokers 1 and 2 both have them.
func grant(t *testing.T, client *kgo.Client, via int, user string, kind kmsg.ACLResourceType, name string, op kmsg.ACLOperation) {
	t.Helper()
	principal := "User:" + user
	create := &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: principal, Host: "*", Operation: op, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}
	if r, err := client.Broker(via).RetriableRequest(t.Context(), create); err != nil || r.(*kmsg.CreateACLsResponse).Results[0].ErrorCode != 0 {
		t.Fatalf("CreateAcls response = %+v, %v; want no error", r, err)
	}
	for id := 1; id <= 2; id++ {
		real.Until(t, time.Minute, "the ACL arrives", func() bool {
			r, err := (&kmsg.DescribeACLsRequest{ResourceType: kind, ResourceName: &name, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
				Principal: &principal, Operation: op, PermissionType: kmsg.ACLPermissionTypeAny}).RequestWith(t.Context(), client.Broker(id))
			return err == nil && len(r.Resources) > 0
		})
	}
}

func TestSecuredClusterBesideKafka(t *testing.T) {
	c := startSecuredCluster(t)
	t.Run("every mechanism", c.everyMechanism)
	t.Run("sarama with Kerberos", c.saramaKerberos)
	t.Run("certificate principals", c.certificatePrincipals)
	t.Run("bad OAuth tokens", c.badOAuthTokens)
	t.Run("replayed ticket", c.replayedTicket)
	t.Run("delegation tokens", c.delegationTokens)
	t.Run("delegation-tokens command", c.tokenCommand)
	t.Run("no secret is shown", func(t *testing.T) {
		described := barnabas(t, "configs", "--bootstrap-server", c.broker.Addr, "--describe", "--all", "--broker", "2")
		if !strings.Contains(described, "ssl.key.password") {
			t.Errorf("the described config lacks ssl.key.password:\n%s", described)
		}
		for line := range strings.Lines(described + c.broker.Output()) {
			if strings.Contains(line, secretMark) || strings.Contains(line, "eyJhbGci") { // how a JWT starts
				t.Errorf("the described config or the log shows a secret or a token: %s", line)
			}
		}
	})
}

func TestBrokersAuthenticateWithOAuth(t *testing.T) {
	properties := slices.Concat(between(real.StartKeeper(t).Addr, "OAUTHBEARER"), oauthProperties(real.StartOAuthProvider(t), "sasl_plaintext"),
		[]string{"sasl.enabled.mechanisms=PLAIN,OAUTHBEARER"})
	replicated(t, real.Barnabas(t, 1, properties...).Addr, real.Barnabas(t, 2, properties...).Addr)
}
