package config

import (
	"slices"
	"strings"
	"testing"
)

const envProvider = "org.apache.kafka.common.config.provider.EnvVarConfigProvider"

func TestStaticReferencesAreResolvedOrRejected(t *testing.T) {
	path := write(t, "config.providers=env\nconfig.providers.env.class="+envProvider+"\nnum.partitions=${env:TEST_PARTITIONS}\n")
	if _, _, err := Load(path, nil); err == nil || !strings.Contains(err.Error(), ":3: num.partitions: cannot resolve") {
		t.Errorf(`reference to an unset variable: error = %v, want "cannot resolve" for num.partitions on line 3`, err)
	}
	t.Setenv("TEST_PARTITIONS", "7")
	b, warnings, err := Load(path, nil)
	if err != nil || len(warnings) > 0 || b.Int("num.partitions") != 7 {
		t.Fatalf("reference to a set variable: warnings = %v, error = %v; want neither, and num.partitions=7", warnings, err)
	}
	if _, err := b.Alter(pairs("ssl.protocol=${env:TEST_PARTITIONS}"), nil, Machine{}); err == nil || !strings.Contains(err.Error(), "only passwords may refer") {
		t.Errorf(`reference in a visible property: error = %v, want "only passwords may refer"`, err)
	}
	b, warnings = b.WithStored(nil, map[string]string{"max.connections": "${env:TEST_PARTITIONS}"})
	if len(warnings) > 0 || b.Int("max.connections") != 7 {
		t.Errorf("dynamic value: got %d, %v", b.Int("max.connections"), warnings)
	}
}

func TestDynamicProvidersServeOnlyPasswords(t *testing.T) {
	t.Setenv("TEST_SECRET", "s3cret")
	layer := map[string]string{"config.providers": "env", "config.providers.env.class": envProvider, "listener.name.a.ssl.key.password": "${env:TEST_SECRET}"}
	b, err := mustBroker(t, nil).With(layer, nil)
	if err != nil || b.ForListener("A").String("ssl.key.password") != "s3cret" {
		t.Fatalf("the password was not resolved: %v", err)
	}
	layer["max.connections"] = "${env:TEST_SECRET}"
	if _, err := b.With(layer, nil); err == nil || !strings.Contains(err.Error(), "cannot resolve") || strings.Contains(err.Error(), "s3cret") {
		t.Errorf(`dynamic reference in max.connections: error = %v, want "cannot resolve" without the secret`, err)
	}
}

func TestJVMOptionsSurviveDynamicChanges(t *testing.T) {
	t.Setenv("KAFKA_JMX_OPTS", `"-Da=1 -Db=1"`)
	t.Setenv("KAFKA_OPTS", "-Xmx1G\n -Db=2 -Dc=\"x y\" -Dd=it's")
	t.Setenv("EXTRA_ARGS", "-name kafkaServer -javaagent:/a.jar=7071:rules.yml")
	b, _, err := Load("", nil)
	if err != nil {
		t.Fatal(err)
	}
	b, _ = b.WithStored(nil, map[string]string{"max.connections": "5"})
	o := b.JVM()
	got := append([]string{o.Property("a"), o.Property("b"), o.Property("c"), o.Property("d")}, o.Agents()...)
	if want := []string{"1", "2", "x y", "it's", "/a.jar=7071:rules.yml"}; !slices.Equal(got, want) {
		t.Errorf("JVM properties and agents = %q, want %q", got, want)
	}
}

func TestClientsCannotWidenTheUseOfProviders(t *testing.T) {
	t.Setenv("TEST_LISTED", "a")
	t.Setenv("TEST_OTHER", "b")
	declare := func(name string) string {
		return "config.providers=" + name + " config.providers." + name + ".class=" + envProvider + " "
	}
	b := mustBroker(t, pairs(declare("env")+"config.providers.env.param.allowlist.pattern=TEST_LISTED"))
	for layer, accepted := range map[string]bool{
		declare("env") + "listener.name.a.ssl.key.password=${env:TEST_LISTED}":               true,
		declare("env") + "listener.name.a.ssl.key.password=${env:TEST_OTHER}":                false,
		declare("new") + "listener.name.a.ssl.key.password=${new:TEST_OTHER}":                false,
		"listener.name.a.oauthbearer.sasl.oauthbearer.clock.skew.seconds=${env:TEST_LISTED}": false,
	} {
		if _, err := b.Alter(pairs(layer), nil, Machine{}); (err == nil) != accepted {
			t.Errorf("altering %s: error = %v, want accepted: %t", layer, err, accepted)
		}
	}
}

func TestJVMOptionLimitsTheProviderClasses(t *testing.T) {
	t.Setenv("TEST_SECRET", "s3cret")
	layer := "config.providers=env config.providers.env.class=" + envProvider + " listener.name.a.ssl.key.password=${env:TEST_SECRET}"
	for list, accepted := range map[string]bool{"none": false, "other," + envProvider: true} {
		t.Setenv("KAFKA_OPTS", "-D"+allowedProvidersProperty+"="+list)
		if _, _, err := Load(write(t, strings.ReplaceAll(layer, " ", "\n")), nil); (err == nil) != accepted {
			t.Errorf("static provider with the allowed classes %s: error = %v, want accepted: %t", list, err, accepted)
		}
		b, _, err := Load("", nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.Alter(pairs(layer), nil, Machine{}); (err == nil) != accepted {
			t.Errorf("dynamic provider with the allowed classes %s: error = %v, want accepted: %t", list, err, accepted)
		}
	}
}
