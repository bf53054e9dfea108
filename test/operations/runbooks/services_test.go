//go:build interop

package runbooks

import (
	"os/exec"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// The examples of these pages need another server, or another release, beside the cluster.

// addOutsideListener gives the node a second SASL listener at its next start, which a page's settings must not break.
func (r *reader) addOutsideListener() {
	r.Init("--nodes", r.Addresses(1), "--external", r.Address(1, fixture.ExternalPort))
	r.Copy("*.pem", r.Nodes...)
	r.Copy("server.properties", r.Nodes...)
}

func TestThePageOnKerberos(t *testing.T) {
	r := newReader(t, 1)
	r.addOutsideListener()
	kdc := real.StartKDC(t)
	r.env = append(r.env, "KRB5_CONFIG="+kdc.Config)
	inHome := r.Node(1).In
	r.Node(1).In = func(cmd *exec.Cmd) *exec.Cmd {
		cmd = inHome(cmd)
		cmd.Env = r.env
		return cmd
	}
	r.addresses = strings.NewReplacer(
		"kafka1:9092", r.Bootstrap,
		"kafka/kafka1", "kafka/localhost", // clients look up the name of 127.0.0.1
		"EXAMPLE.COM", kdc.Realm,
		"kafka.keytab", kdc.Keytab(t, "kafka/localhost"),
		"alice.keytab", kdc.Keytab(t, "alice"),
	)
	r.followOpening("docs/operate/security/kerberos.md")
}

func TestThePageOnOAuth(t *testing.T) {
	r := newReader(t, 1)
	r.addOutsideListener()
	r.addresses = strings.NewReplacer(
		"kafka1:9092", r.Bootstrap,
		"https://idp.example.com", real.StartOAuthProvider(t).URL,
		"SECRET", "secret-of-shop",
	)
	r.followOpening("docs/operate/security/oauth.md")
}

//tier:release runs pages whose commands have tests of their own
func TestThePageOnObjectStores(t *testing.T) {
	r := newReader(t, 1)
	store := map[string]string{}
	for _, property := range real.StartS3(t).Properties("") {
		name, value, _ := strings.Cut(property, "=")
		store[name] = value
	}
	r.addresses = strings.NewReplacer(
		"https://s3.example.com", store["storage.s3.endpoint.url"],
		"kafka-backup", store["storage.s3.bucket.name"],
		"KEY", store["storage.aws.access.key.id"],
		"SECRET", store["storage.aws.secret.access.key"],
		"RANDOM", strings.Repeat("5f", 32),
	)
	r.actions["add it to the nodes"] = func() {
		r.shell("cat backup.properties >> " + r.Node(1).Home() + "/server.properties")
		r.Roll("")
	}
	r.followOpening("docs/operate/copies/stores.md")
}

//tier:release runs pages whose commands have tests of their own
func TestThePageOnMirroring(t *testing.T) {
	r := newReader(t, 1)
	destination := fixture.Init(t, 1)
	r.addresses = strings.NewReplacer("old:9092", r.Bootstrap, "old.properties", "cluster/admin.properties")
	r.shell("barnabas profile save new --command-config " + destination.Out + "/admin.properties")
	r.followOpening("docs/operate/copies/mirroring.md")
	destination.Await("get-offsets --topic orders", "orders:0:2")
	fixture.Equal(t, destination.Read("orders", 0), "0:a=1", "1:b=2")
}

// A restart with this tree's binary stands for the package and systemd.
//
//tier:release repeats the rolling upgrade of test/upgrades/compat
func TestThePageOnUpgrading(t *testing.T) {
	r := newReader(t, 3, fixture.OfRelease(real.PreviousRelease))
	r.actions["upgrade 1"] = func() {
		r.Node(1).Stop()
		r.Node(1).Binary = ""
		r.Launch(r.Node(1))
	}
	r.followOpening("docs/operate/upgrade.md")
	checkOrders(t, r.User)
}
