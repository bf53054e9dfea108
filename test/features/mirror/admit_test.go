//go:build interop

package mirror

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// expectRejection runs a command and its dry run.
func expectRejection(c fixture.User, line string, parts ...string) {
	c.T().Helper()
	c.Fails(line+" --dry-run", parts...)
	c.Fails(line, parts...)
}

func TestALinkAdmitsNoReaderWhomTheSourceKeepsOut(t *testing.T) {
	t.Parallel()
	secured := func() (fixture.User, string) {
		addr := "127.0.0.1:" + real.FreePort(t)
		c, _ := single(t, append([]string{"listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://" + addr, "sasl.enabled.mechanisms=PLAIN",
			"listener.name.sasl_plaintext.plain.sasl.jaas.config=" + plainModule + `user_report="secret";`}, authorizer...)...)
		c.Succeeds("acls add --allow-principal User:report --operation Read --operation DescribeConfigs --topic *")
		return c, addr
	}
	login := fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
		"sasl.jaas.config="+plainModule+`username="report" password="secret";`)
	from, sourceAddr := secured()
	to, addr := secured()
	open, _ := single(t)
	for _, topic := range []string{"orders", "payroll"} {
		from.CreateTopic(topic, 1)
		writeBatches(from, topic, "a")
	}
	from.Succeeds("acls add --deny-principal User:report --operation Read --topic payroll")
	from.Await("acls list", "DENY")
	create := "mirror create --source " + from.Bootstrap + " --name l --topics "

	expectRejection(to, create+".*", "User:report could read the copy of payroll", "add --acls", "--without-acls")
	expectRejection(open, create+"orders", "anyone could read", "authorizer.class.name")
	expectRejection(open, create+"future.*", "anyone could read")
	expectRejection(to, "mirror create --name l --topics orders --source "+sourceAddr+" --source-config "+login, "does not show its ACLs")
	to.Succeeds("mirror status", "no links")
	fixture.Lacks(t, to.Succeeds("topics list"), "orders", "payroll")

	// Both clusters admit the same readers to this topic. A wider pattern is checked on each path.
	to.Succeeds(create + "orders")
	expectRejection(to, "mirror update l --topics .*", "payroll")
	awaitValues(to, "orders", "a")
	to.Succeeds("mirror failover l")
	expectRejection(to, "mirror follow l --topics .*", "payroll")
	to.Succeeds("mirror follow l --topics .* --acls")
	awaitValues(to, "payroll", "a")
	fixture.Lacks(t, to.At(addr).Fails("consume payroll -n 1 --command-config "+login), "\na\n")

	// The operator's choice lasts through a drill.
	open.Succeeds(create + ".* --without-acls")
	awaitValues(open, "payroll", "a")
	open.Succeeds("mirror failover l")
	open.Succeeds("mirror follow l")
	open.Succeeds("mirror update l --topics orders")
}

func TestALinkGivesNoRecordAnothersSchema(t *testing.T) {
	t.Parallel()
	withRegistry := func() (fixture.User, string) {
		addr := "127.0.0.1:" + real.FreePort(t)
		c, _ := single(t, "schema.registry.listen="+addr)
		return c, "http://" + addr
	}
	register := func(c fixture.User, subject, field string) {
		schema := `{"type":"record","name":"R","fields":[{"name":"` + field + `","type":"int"}]}`
		file := filepath.Join(t.TempDir(), "schema.avsc")
		fixture.Check(t, os.WriteFile(file, []byte(schema), 0o600))
		c.Succeeds("schemas register " + subject + " -f " + file)
	}
	from, registry := withRegistry()
	fresh, _ := withRegistry()
	used, _ := withRegistry()
	from.CreateTopic("orders", 1)
	from.CreateTopic("logs", 1)
	create := "mirror create --source " + from.Bootstrap + " --name l --topics "

	expectRejection(fresh, create+"orders", "add _schemas to --topics", "--without-schemas")
	register(from, "orders-value", "cents")
	register(used, "refunds-value", "refund")
	writeBatches(from, "orders", "\x00\x00\x00\x00\x01\x02")
	expectRejection(fresh, create+"orders", "add _schemas to --topics")
	expectRejection(used, create+".*", "barnabas schemas copy", "--without-schemas")
	used.Succeeds("mirror status", "no links")

	used.Succeeds(create + "logs --without-schemas")
	expectRejection(used, "mirror update l --topics logs,orders", "a record of orders")

	fresh.Succeeds(create + "orders,_schemas")
	fresh.Await("consume orders -n 1 -o json", `{"cents":1}`)
	fresh.Succeeds("mirror create --name second --topics logs --source " + from.Bootstrap)

	// Once the copy of the schemas is writable, both registries give out ids. A follow brings them along again.
	from.CreateTopic("invoices", 1)
	fresh.Succeeds("mirror failover l")
	expectRejection(fresh, "mirror create --name third --topics invoices --source "+from.Bootstrap, "a record of invoices")
	expectRejection(fresh, "mirror update second --topics logs,invoices", "a record of invoices")
	expectRejection(fresh, "mirror follow l --topics orders,invoices", "a record of invoices")
	fresh.Succeeds("mirror follow l --topics orders,invoices,_schemas --truncate")

	copied, _ := withRegistry()
	copied.Run("schemas copy --from " + registry)
	copied.Succeeds(create + "orders")

	// After the cutover, both registries give out ids. Another copy compares them, and stops that.
	copied.Run("schemas copy --cutover --from " + registry)
	expectRejection(copied, "mirror update l --topics orders,invoices", "a record of invoices", "without --cutover")
	copied.Run("schemas copy --yes --from " + registry)
	copied.Succeeds("mirror update l --topics orders,invoices")
}

//tier:release runs a cluster for a rarer case
func TestTheCommandsOptionsWorkWithThePreviousRelease(t *testing.T) {
	t.Parallel()
	from, _ := single(t)
	to := connect(t, fixture.Start(t, 1, fixture.With(small...), fixture.OfRelease(real.PreviousRelease)).Bootstrap)
	from.CreateTopic("t", 1)
	writeBatches(from, "t", "a")

	to.Succeeds("mirror create --name t --topics t --dry-run --source "+from.Bootstrap, "would create link t")
	createLink(to, "t", from, "--without-acls --without-schemas")
	awaitValues(to, "t", "a")
}
