package config

import (
	"cmp"
	"slices"
	"strings"
	"testing"
)

func check(settings string) *Report {
	l := NewLoader()
	l.Override(strings.Fields(settings))
	return l.Check(JVMOptions{})
}

func keysOf(found []Warning) string {
	var keys []string
	for _, w := range found {
		keys = append(keys, w.Key)
	}
	return strings.Join(keys, " ")
}

func TestDocumentedStatusIsWhatStartupDoes(t *testing.T) {
	for _, d := range BrokerDefinitions() {
		text := cmp.Or(d.Default, "1")
		if d.Type == TypeBoolean {
			text = "true"
		}
		switch d.Status() {
		case Rejected:
			if r := check(d.Name + "=" + text); len(r.Errors) == 0 {
				t.Errorf("%s is documented as rejected, but is accepted", d.Name)
			}
		case NoEffect:
			if r := check(d.Name + "=" + text); keysOf(r.NoEffect) != d.Name {
				t.Errorf("%s is documented as having no effect, but is not reported so: %v", d.Name, r.Errors)
			}
		}
	}
}

func TestListenerKeysOfKafka2(t *testing.T) {
	for _, c := range []struct{ settings, want string }{
		{"host.name=127.0.0.1 port=9093", "[PLAINTEXT://127.0.0.1:9093] [PLAINTEXT://127.0.0.1:9093] "},
		{"port=9093 advertised.host.name=a", "[PLAINTEXT://:9093] [PLAINTEXT://a:9093] "},
		{"host.name=::1 advertised.port=1", "[PLAINTEXT://[::1]:9092] [PLAINTEXT://[::1]:1] "},
		{"port=9093 zookeeper.connect=", "[PLAINTEXT://localhost:9093] [PLAINTEXT://localhost:9093] "},
		{"listeners=PLAINTEXT://0.0.0.0:1,SSL://b:2 advertised.host.name=a", "[PLAINTEXT://0.0.0.0:1 SSL://b:2] [PLAINTEXT://a:1 SSL://b:2] "},
		{"listeners=PLAINTEXT://b:1 port=junk host.name=a", "[PLAINTEXT://b:1] [PLAINTEXT://b:1] host.name port"},
		{"advertised.listeners=PLAINTEXT://b:1 advertised.port=2", "[PLAINTEXT://:9092] [PLAINTEXT://b:1] advertised.port"},
	} {
		r := check("zookeeper.connect=zk " + c.settings)
		if got := words(r.Config.Listeners(), r.Config.AdvertisedListeners(), keysOf(r.NoEffect)); got != c.want || len(r.Errors) > 0 {
			t.Errorf("%s: listeners and ignored keys = %q, errors = %v; want %q and no errors", c.settings, got, r.Errors, c.want)
		}
	}
	if r := check("port=junk"); len(r.Errors) != 1 || r.Errors[0].Key != "port" {
		t.Errorf("invalid port: got %v", r.Errors)
	}
}

func TestOneInvalidStoredKeyDoesNotCancelOthers(t *testing.T) {
	b := mustBroker(t, pairs("log.cleaner.min.compaction.lag.ms=100"))
	for _, bad := range []string{"log.cleaner.max.compaction.lag.ms=50", "listener.name.plaintext.max.connections=x", "advertised.listeners=SSL://0.0.0.0:1"} {
		next, warnings := b.WithStored(pairs(bad+" max.connections=7"), pairs("log.retention.ms=-1"))
		if !strings.HasPrefix(bad, keysOf(warnings)+"=") || next.Int("max.connections") != 7 || next.topicDefault.RetentionMs != -1 {
			t.Errorf("%s: warnings = %v, max.connections = %d, retention.ms = %d; want a warning for that key only, 7 and -1",
				bad, warnings, next.Int("max.connections"), next.topicDefault.RetentionMs)
		}
	}
}

func TestInvalidStoredListenersDoNotReopenAPort(t *testing.T) {
	b := mustBroker(t, pairs("listeners=SSL://a:1,PLAINTEXT://a:2 inter.broker.listener.name=SSL"))
	b, _ = b.WithStored(pairs("listeners=SSL://a:1"), nil)
	b, _ = b.WithStored(pairs("listeners=junk max.connections=7"), nil)
	if got := words(b.Listeners(), b.Int("max.connections"), keysOf(b.UnappliedAccess())); got != "[SSL://a:1] 7 listeners" {
		t.Errorf(`listeners, max.connections and unapplied keys = %q, want "[SSL://a:1] 7 listeners"`, got)
	}
	if b, _ = b.WithStored(nil, nil); !slices.Contains(listenerNames(b.Listeners()), "PLAINTEXT") || len(b.UnappliedAccess()) > 0 {
		t.Errorf("after deleting the key: got %v", b.Listeners())
	}
}

func TestDynamicPropertiesWithoutEffectAreReported(t *testing.T) {
	b, err := mustBroker(t, nil).With(pairs("num.io.threads=9 max.connections=5 foo=1 leader.replication.throttled.rate=1"), pairs("num.io.threads=10"))
	if err != nil {
		t.Fatal(err)
	}
	if got := b.DynamicNoEffect(); keysOf(got) != "foo num.io.threads" {
		t.Errorf("dynamic properties without effect = %v, want foo and num.io.threads", got)
	}
}
