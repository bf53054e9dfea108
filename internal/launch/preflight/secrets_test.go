package preflight

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/config"
)

func TestMisplacedSecretsAreNotReported(t *testing.T) {
	const (
		tls      = "listeners=PLAINTEXT://127.0.0.1:1,SSL://127.0.0.1:2\n"
		sasl     = "listeners=PLAINTEXT://127.0.0.1:1,SASL_PLAINTEXT://127.0.0.1:2\n"
		plain    = sasl + "sasl.enabled.mechanisms=PLAIN\nplain.sasl.jaas.config="
		kerberos = sasl + "gssapi.sasl.jaas.config=Krb5LoginModule required useKeyTab=true "
		oauth    = sasl + "sasl.enabled.mechanisms=OAUTHBEARER\noauthbearer.sasl.jaas.config=OAuthBearerLoginModule required "
		provider = "\nconfig.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"
	)
	t.Setenv("SECRET", "s3cret")
	t.Setenv("KRB5_CONFIG", os.DevNull)
	path := filepath.Join(t.TempDir(), "server.properties")
	for _, c := range []struct{ want, file, override, variable string }{
		{want: "login module", file: plain + "${env:SECRET} required;" + provider},
		{want: "backslash", file: plain + "PlainLoginModule required user_a=\n\"s3cret\";"},
		{want: "backslash", file: "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIs3cret+/\nMIs3cret==\nMIs3cret \\\nmore"},
		{want: "malformed", file: "ssl.key.password=\ns3cret\\u"},
		{want: "principal", file: kerberos + "principal=s3cret;"},
		{want: "keyTab", file: kerberos + "principal=a@B keyTab=s3cret;"},
		{want: "ClockSkewMs", file: oauth + "unsecuredValidatorAllowableClockSkewMs=s3cret;\n" +
			"oauthbearer.sasl.server.callback.handler.class=" + config.OAuthUnsecuredClass},
		{want: "ssl.truststore.location", file: oauth + "ssl.truststore.location=s3cret;\nsasl.oauthbearer.jwks.endpoint.url=https://127.0.0.1:1\n" +
			"oauthbearer.sasl.server.callback.handler.class=" + config.OAuthValidatorClass},
		{want: "instead of a path", file: tls + "ssl.keystore.location=-----BEGIN PRIVATE KEY----- s3cret"},
		{want: "/keys.jks", file: tls + "ssl.keystore.location=/keys.jks\\\nssl.keystore.password=s3cret"},
		{want: "not supported", file: tls + "ssl.keystore.location=/keys.jks\nssl.keystore.type=JKS\\\nssl.keystore.password=s3cret"},
		{want: "stray backslash", file: "ssl.client.auth=required\\\nssl.key.password=s3cret"},
		{want: "${env:SECRET}", file: "num.partitions=${env:SECRET}" + provider},
		{want: "does not list", file: "ssl.key.password=a${s3cret:s3cret}" + provider},
		{want: "name=value", override: "ssl.key.password:s3cret"},
		{want: "missing line break", variable: "required KAFKA_SSL_KEY_PASSWORD=s3cret"},
		{want: "would be ignored", file: plain + `PlainLoginModule required user_a="b";` + "\n" + `PLAIN.sasl.jaas.config=PlainLoginModule required user_a="s3cret";`},
		{want: "mechanism in lower case", file: `listener.name.plaintext.PLAIN.sasl.jaas.config=PlainLoginModule required user_a="s3cret";`},
	} {
		if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("KAFKA_SSL_CLIENT_AUTH", c.variable)
		r := Load(Input{File: path, FromEnv: c.variable != "", Overrides: strings.Fields(c.override)})
		r.CheckResources()
		if report, _ := json.Marshal(r); !strings.Contains(string(report), c.want) || strings.Contains(string(report), "s3cret") {
			t.Errorf("%+v: report = %s, want it to contain %q and to hide the secret", c, report, c.want)
		}
	}
}
