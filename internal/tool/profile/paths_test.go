package profile

import "testing"

func TestAProfileNamesItsFilesByAbsolutePaths(t *testing.T) {
	const jaasKey, urlKey = "sasl.jaas.config", "sasl.oauthbearer.token.endpoint.url"
	for _, c := range []struct{ name, value, want string }{
		{"ssl.truststore.location", "ca.pem ", "/my dir/ca.pem"},
		{"ssl.truststore.location", "${env:CA}", "${env:CA}"},
		{jaasKey, `K required keyTab="a.keytab" principal="a";`, `K required keyTab="/my dir/a.keytab" principal="a";`},
		{jaasKey, `K required useKeyTab=true keyTab = a.keytab`, `K required useKeyTab=true keyTab ="/my dir/a.keytab"`},
		{jaasKey, `K required ticketCache='FILE:a"b';`, `K required ticketCache="/my dir/a\"b";`},
		{jaasKey, `K required keyTab="/etc/a.keytab";`, `K required keyTab="/etc/a.keytab";`},
		{jaasKey, `O required ssl.truststore.location="idp.pem";`, `O required ssl.truststore.location="/my dir/idp.pem";`},
		{jaasKey, `P required password="keyTab=a" username=keyTab;`, `P required password="keyTab=a" username=keyTab;`},
		{jaasKey, `P required password="${file:secrets:a}";`, `P required password="${file:/my dir/secrets:a}";`},
		{jaasKey, "${file:conf/login:jaas}", "${file:/my dir/conf/login:jaas}"},
		{"ssl.key.password", "${unlisted:a:b}", "${unlisted:a:b}"},
		{urlKey, "file:token", "file:///my%20dir/token"},
		{urlKey, "https://idp.example.com/token", "https://idp.example.com/token"},
	} {
		props := map[string]string{
			c.name: c.value, "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
		}
		makePathsAbsolute(props, "/my dir")
		if got := props[c.name]; got != c.want {
			t.Errorf("%s=%s with absolute paths = %s, want %s", c.name, c.value, got, c.want)
		}
	}
}
