package config

import (
	"fmt"
	"strings"
	"testing"
)

// securedListeners has certificates on CLIENT, and certificates with a login on BY_LOGIN.
const securedListeners = "listeners=PLAINTEXT://:1,CLIENT://:2,BY_LOGIN://:3 sasl.enabled.mechanisms=PLAIN,OAUTHBEARER,GSSAPI " +
	"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENT:SSL,BY_LOGIN:SASL_SSL "

const aclAuthorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"

// misspellings returns a key with each of its words in capitals, with two letters swapped, and as a variable.
func misspellings(key string) []string {
	all := []string{strings.ToUpper(key), "KAFKA_" + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))}
	for word := range strings.SplitSeq(key, ".") {
		all = append(all, strings.Replace(key, word, strings.ToUpper(word), 1))
	}
	n := len(key)
	return append(all, key[:n-1], key[:n-3]+key[n-2:n-1]+key[n-3:n-2]+key[n-1:])
}

func TestARestrictionThatWouldBeIgnoredIsAnErrorThatGivesItsLine(t *testing.T) {
	const base = securedListeners + "listener.name.by_login.ssl.client.auth=requested "
	for _, line := range []string{
		aclAuthorizer,
		"ssl.client.auth=required",
		"listener.name.client.ssl.client.auth=required",
		"listener.name.by_login.ssl.client.auth=required",
		"listener.name.by_login.ssl.truststore.location=/narrow.pem",
		"listener.name.by_login.sasl.enabled.mechanisms=GSSAPI",
		"listener.name.by_login.oauthbearer.connections.max.reauth.ms=1000",
		"listener.name.by_login.oauthbearer.sasl.server.callback.handler.class=" + OAuthValidatorClass,
		"listener.name.by_login.oauthbearer.sasl.oauthbearer.expected.audience=kafka",
		"listener.name.by_login.sasl.oauthbearer.groups.claim.name=groups",
		"sasl.oauthbearer.expected.issuer=idp",
	} {
		if r := check(base + line); len(r.Errors) > 0 {
			t.Errorf("%s: errors = %v, want none", line, r.Errors)
		}

		key, value, _ := strings.Cut(line, "=")
		for _, written := range misspellings(key) {
			if r := check(base + written + "=" + value); len(r.Errors) != 1 || !strings.HasSuffix(r.Errors[0].Text, "write it as "+line) {
				t.Errorf("%s: errors = %v, want one that gives %s", written, r.Errors, line)
			}
			if _, err := NewBroker(pairs(base + written + "=" + value)); err == nil {
				t.Errorf("NewBroker with %s: error = nil, want one", written)
			}
		}
	}
}

func TestOnlyAKeyThatWouldKeepSomeoneOutStopsStartup(t *testing.T) {
	const (
		onlyLogins = "listeners=PLAINTEXT://:1,BY_LOGIN://:3 "
		voter      = kraftNode + "controller.quorum.voters=1@a:2,2@b:2,2000@me:2 listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:SSL "
	)
	for settings, want := range map[string]string{
		"listener.name.client." + aclAuthorizer:                                     "write it as " + aclAuthorizer,
		"listener.name.BY_LOGIN.ssl.client.auth=required ssl.client.auth=required":  "listener.name.by_login.ssl.client.auth=required",
		"listener.name.BY_LOGIN.plain.sasl.jaas.config=secret":                      "listener.name.by_login.plain.sasl.jaas.config=...",
		onlyLogins + "ssl.client.auth=required":                                     "listener.name.by_login.ssl.client.auth=required",
		voter + "listener.name.C.ssl.client.auth=required":                          "listener.name.c.ssl.client.auth=required",
		voter + "listener.name.C.ssl.client.auth=required process.roles=controller": "listener.name.c.ssl.client.auth=required",

		"listener.name.other.ssl.client.auth=required":                                      "",
		"listener.name.PLAINTEXT.ssl.client.auth=required":                                  "",
		"listener.name.CLIENT.ssl.client.auth=none":                                         "",
		"listener.name.CLIENT.ssl.client.auth=required ssl.client.auth=required":            "",
		"listener.name.CLIENT.ssl.keystore.location=/keys":                                  "",
		"listener.name.CLIENT.ssl.truststore.location=/unused":                              "",
		"listener.name.CLIENT.max.connections=5":                                            "",
		"listener.name.BY_LOGIN.scram-sha-512.sasl.jaas.config=entry":                       "",
		"sasl.jaas.config=entry":                                                            "",
		"//ssl.client.auth=required":                                                        "",
		"confluent.metadata.server.ssl.client.auth=required":                                "",
		"ssl.client.auth=required":                                                          "",
		onlyLogins + "ssl.client.auth=required listener.name.by_login.ssl.client.auth=none": "",
	} {
		errs := check(securedListeners + settings).Errors
		if (len(errs) > 0) != (want != "") || len(errs) > 0 && !strings.Contains(errs.Error(), want) {
			t.Errorf("%s: errors = %v, want %q", settings, errs, want)
		}
	}
}

func TestARestrictionThatABackslashHasSwallowedStopsStartup(t *testing.T) {
	listeners := strings.ReplaceAll(securedListeners, " ", "\n")
	for _, text := range []string{"super.users=User:a;\\\n" + aclAuthorizer, "ssl.key.password=hidden\\\nssl.client.auth = required"} {
		_, _, err := Load(write(t, listeners+text), nil)
		if got := fmt.Sprint(err); !strings.Contains(got, "a line of its own") || strings.Contains(got, "hidden") {
			t.Errorf("%q: error = %v, want one that asks for a line of its own, without the password", text, err)
		}
	}
}

func TestAnIgnoredRestrictionCannotBeAddedButAStoredOneBlocksNoChange(t *testing.T) {
	const key = "listener.name.CLIENT.ssl.client.auth"
	b := mustBroker(t, pairs(securedListeners))
	if _, err := b.Alter(pairs(key+"=required"), nil, Machine{}); err == nil || !strings.Contains(err.Error(), strings.ToLower(key)) {
		t.Errorf("adding %s: error = %v, want one that gives the key in lower case", key, err)
	}

	stored, _ := b.WithStored(pairs(key+"=required"), nil)
	if got := keysOf(stored.IgnoredRestrictions()); got != key || len(stored.UnappliedAccess()) > 0 {
		t.Errorf("ignored = %q, unapplied = %v; want %s, and nothing that stops startup", got, stored.UnappliedAccess(), key)
	}
	for _, next := range []string{"", key + "=required max.connections=5", key + "=required " + strings.ToLower(key) + "=required"} {
		if _, err := stored.Alter(pairs(next), nil, Machine{}); err != nil {
			t.Errorf("changing the stored properties to %q: error = %v, want none", next, err)
		}
	}
}

func TestAQuorumWithRestrictedClientsNeedsALoginOnItsControllerListener(t *testing.T) {
	const (
		voter  = kraftNode + "controller.quorum.voters=1@a:2,2@b:2,2000@me:2 listener.security.protocol.map="
		broker = " process.roles=broker node.id=4"
		logins = "PLAINTEXT:SASL_SSL,C:"
	)
	for settings, rejected := range map[string]bool{
		"PLAINTEXT:PLAINTEXT,C:PLAINTEXT":                                           false,
		"PLAINTEXT:PLAINTEXT,C:PLAINTEXT " + aclAuthorizer:                          true,
		"PLAINTEXT:PLAINTEXT,C:PLAINTEXT process.roles=controller " + aclAuthorizer: true,
		"PLAINTEXT:SSL,C:PLAINTEXT ssl.client.auth=required":                        true,
		logins + "PLAINTEXT":                     true,
		logins + "PLAINTEXT" + broker:            true,
		logins + "SSL":                           true,
		logins + "SSL ssl.client.auth=requested": true,
		logins + "SSL" + broker:                  false,
		logins + "SSL ssl.client.auth=required":  false,
		logins + "SASL_PLAINTEXT":                false,
		logins + "SASL_SSL,OLD:PLAINTEXT controller.listener.names=C,OLD listeners=PLAINTEXT://:1,C://:2,OLD://:3": true,
	} {
		errs := check(voter + settings).Errors
		if (len(errs) > 0) != rejected || rejected && !strings.Contains(errs.Error(), AllowUnauthenticated+"=true") {
			t.Errorf("%s: errors = %v, want one that gives the line: %t", settings, errs, rejected)
		}
		if errs := check(voter + settings + " " + AllowUnauthenticated + "=true").Errors; len(errs) > 0 {
			t.Errorf("%s with that line: errors = %v, want none", settings, errs)
		}
	}
}

func TestTheDefaultZooKeeperPortIsClosedWhereClientsAreRestricted(t *testing.T) {
	const sasl = "listeners=PLAINTEXT://:1,SASL_PLAINTEXT://:2 "
	for settings, want := range map[string]string{
		"":                                  "127.0.0.1:2181",
		"listeners=PLAINTEXT://:1,SSL://:2": "127.0.0.1:2181",
		"listeners=PLAINTEXT://:1,SSL://:2 ssl.client.auth=required": "",
		aclAuthorizer:                         "",
		sasl:                                  "",
		sasl + "keeper.listen=localhost:2181": "localhost:2181",
	} {
		if got := mustBroker(t, pairs(settings)).String("keeper.listen"); got != want {
			t.Errorf("%s: keeper.listen = %q, want %q", settings, got, want)
		}
	}
}

func TestNoDynamicConfigRestrictsClientsBesideAnOpenControllerListener(t *testing.T) {
	const (
		tls    = " listener.security.protocol.map=PLAINTEXT:SSL,C:PLAINTEXT"
		alone  = kraftNode + "controller.quorum.voters=2000@me:2" + tls
		voter  = kraftNode + "controller.quorum.voters=1@a:2,2@b:2,2000@me:2" + tls
		change = "listener.name.plaintext.ssl.client.auth=required"
	)
	for settings, rejected := range map[string]bool{
		alone: true,
		voter: true,
		voter + " process.roles=broker node.id=4":                                true,
		voter + " " + AllowUnauthenticated + "=true":                             false,
		voter + " listener.security.protocol.map=PLAINTEXT:SSL,C:SASL_PLAINTEXT": false,
		alone + " " + aclAuthorizer:                                              false, // it has kept the listener closed
	} {
		r := check(settings)
		if len(r.Errors) > 0 {
			t.Fatalf("%s: errors = %v, want none", settings, r.Errors)
		}
		_, err := r.Config.Alter(pairs(change), nil, Machine{})
		if (err != nil) != rejected || rejected && !strings.Contains(err.Error(), AllowUnauthenticated+"=true") {
			t.Errorf("%s: error = %v, want one that names %s: %t", settings, err, AllowUnauthenticated, rejected)
		}
	}
}
