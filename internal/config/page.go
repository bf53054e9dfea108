package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

//go:generate go test . -run TestConfigurationPage -update

// In the texts of the page, ~ stands for a backquote.
const pageIntroduction = `# Configuration

Generated from the definitions in ~internal/config~; do not edit.

~~~
barnabas start        [server.properties] [--from-env] [--override name=value]...
barnabas check-config [server.properties] [--from-env] [--override name=value]... [--cluster] [--output json]
~~~

Precedence, highest first: per-broker dynamic config, cluster-wide dynamic default, ~--override~,
[environment variables](../start/containers.md) (only with ~--from-env~), the file, the default.

| status of a property | what happens |
|---|---|
| applied | it works as the tables below describe |
| [no effect](#no-effect) | it is validated, and named in one summary line at startup |
| [rejected](#rejected), or an invalid value | startup fails and lists every problem with its file and line |
| unknown | a warning suggests the closest known name |

~check-config~ gives the same verdict without starting or writing anything, and exits with status 1 if the broker would not start.
It does not test whether ports are free. [Migration](../operate/migration/rolling.md) describes ~--cluster~.

## File format

The file is a Java properties file of at most 16 MiB and 10,000 properties, read as ISO 8859-1 as by Kafka: write other
characters as ~\uXXXX~. A byte order mark, UTF-16, CRLF and trailing whitespace make no difference.

A property that a stray backslash or a missing line break has joined to the previous value causes a warning. If that property
is ~zookeeper.connect~, startup fails, because the broker would otherwise start a cluster of its own.

## Config providers

Values may refer to secrets through ~FileConfigProvider~, ~DirectoryConfigProvider~ and ~EnvVarConfigProvider~, with their
parameters ~allowed.paths~ and ~allowlist.pattern~. This also works in the commands' client properties.

~~~
config.providers=file
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
ssl.keystore.password=${file:/etc/kafka/secrets.properties:keystore}
~~~

An unresolvable reference is an error, whereas Kafka would use the placeholder as the value. AlterConfigs accepts references
only in passwords, since other values can be read back. It cannot add a provider while a static one has either parameter.

## Dynamic configs

The "update mode" column says whether ~barnabas configs --alter~ can change a property: not at all (read-only), for one broker
(per-broker), or also as a default for all (cluster-wide). Stored values are applied before any listener is bound.

- A change of ~listeners~ opens and closes ports; the connections of a removed or rebound listener are closed. A change of
  ~advertised.listeners~ updates the broker's registration. A change with an address that cannot be bound, or with invalid
  security settings, is rejected.
- A dynamic property without effect is logged. An invalid stored value is logged and ignored.
- If an invalid stored value controls access (listeners, TLS, SASL), a running broker keeps its current listener settings and a
  starting broker exits. Remove the value with ~barnabas configs --zookeeper~. Until then, a per-broker change must set or delete it.
- A broker with TLS, SASL or an authorizer does not start if its own config znode is malformed.

## KRaft files

A file with ~process.roles~ runs on the embedded ZooKeeper, which the nodes with the role ~controller~ replicate: see
[a cluster of three machines](../start/cluster.md) and [the quorum](../operate/scaling/quorum.md). ~keeper.listen~ defaults to none, and ~keeper.dir~
to ~` + KeeperSubdirectory + `~ in ~metadata.log.dir~ or the first log directory. No formatting step is needed. Directories that hold
KRaft data need an [import](../operate/migration/README.md). Unless one node is both the broker and the sole voter, internal topics default to three replicas (two with
two voters) and ~listeners~ has Kafka's default. ~leader.imbalance.per.broker.percentage~ defaults to 0, so that every partition returns to its preferred leader, as under KRaft.

With three voters or more, ~default.replication.factor~ defaults to ~offsets.topic.replication.factor~, at most 3. Where nothing sets ~min.insync.replicas~, a partition
with three replicas or more needs two in sync, and any other one. Replicas that a move is adding do not count. Set it to 2 to get [eligible leader replicas](../internals/rejoining.md#eligible-leader-replicas) too.

## Defaults that differ from Kafka's

~queued.max.request.bytes~ defaults to 256 MiB, or to ~socket.request.max.bytes~ if that is larger, but to at most an eighth of the
[memory limit](resource-limits.md). That eighth also bounds the default of ~log.cleaner.dedupe.buffer.size~. ~socket.send.buffer.bytes~,
~socket.receive.buffer.bytes~ and ~replica.socket.receive.buffer.bytes~ default to -1, so that the kernel sizes the buffers for the link. On the embedded ZooKeeper these defaults also apply:

| property | default |
|---|---|
`

// Page returns docs/reference/configuration.md.
func Page() string {
	var w strings.Builder
	w.WriteString(strings.ReplaceAll(pageIntroduction, "~", "`"))
	for _, key := range slices.Sorted(maps.Keys(embeddedDefaults)) {
		fmt.Fprintf(&w, "| `%s` | `%s` |\n", key, embeddedDefaults[key])
	}
	all := func(*Definition) bool { return true }
	appliedSection(&w, "Barnabas properties", brokerTable, func(d *Definition) bool { return d.Ours && !d.Legacy })
	appliedSection(&w, "Broker", brokerTable, func(d *Definition) bool { return !d.Ours })
	appliedSection(&w, "Properties of Kafka 2.x", brokerTable, func(d *Definition) bool { return d.Legacy })
	appliedSection(&w, "Topic", topicTable, all)
	appliedSection(&w, "Group", groupTable, all)
	appliedSection(&w, "User", entityTables[Users], all)
	appliedSection(&w, "Client", entityTables[Clients], all)
	appliedSection(&w, "IP address", entityTables[IPs], all)
	statusSection(&w, Rejected, "Rejected", "Ignoring these would change access control or where data is stored, so enabling one is an error.")
	statusSection(&w, NoEffect, "No effect", "These are accepted, but change nothing.")
	for _, f := range foreignKeys {
		names := strings.ReplaceAll("`"+strings.Join(f.prefixes, "`, `")+"`", ".`", ".*`")
		fmt.Fprintf(&w, "| %s | %s |\n", names, f.reason)
	}
	return w.String()
}

func appliedSection(w *strings.Builder, title string, t *table, want func(*Definition) bool) {
	column := "update mode"
	if t == topicTable || t == groupTable {
		column = "broker default"
	}
	fmt.Fprintf(w, "\n## %s\n\n| property | type | default | valid values | %s | description |\n|---|---|---|---|---|---|\n", title, column)

	var rows sharedRows
	for _, d := range t.sorted {
		if d.Status() != Applied || !want(d) {
			continue
		}
		dflt, mode := "unset", d.Mode.String()
		if d.HasDefault {
			dflt = code(d.Default, "empty")
		}
		if t == brokerTable && slices.Contains(autotunedBuffers, d.Name) {
			dflt = code(autotunedBuffer, "")
		}
		if embedded, differs := embeddedDefaults[d.Name]; differs && d.Ours { // a quorum changes some of the others again
			dflt = code(embedded, "") + " on the [embedded ZooKeeper](#defaults-that-differ-from-kafkas), else " + dflt
		}
		if t == topicTable || t == groupTable {
			mode = code(d.BrokerKey, "none")
		}
		rows.add(d.Name, fmt.Sprintf("%s | %s | %s | %s | %s", d.Type, dflt, cell(d.Valid.String()), mode, description(t, d)))
	}
	rows.write(w)
}

// description refers to a topic's or a group's property instead of repeating its text for the broker's default.
func description(t *table, d *Definition) string {
	if t != brokerTable {
		return cell(d.Doc)
	}

	isHeir := func(heir *Definition) bool { return heir.BrokerKey == d.Name && heir.Doc == d.Doc }
	if i := slices.IndexFunc(topicTable.sorted, isHeir); i >= 0 {
		return "Default of a topic's [`" + topicTable.sorted[i].Name + "`](#topic)."
	}
	if i := slices.IndexFunc(groupTable.sorted, isHeir); i >= 0 {
		return "Default of a group's [`" + groupTable.sorted[i].Name + "`](#group)."
	}
	return cell(d.Doc)
}

// sharedRows are the rows of a table in which properties with equal cells share one.
type sharedRows struct {
	cells []string            // of each row, in the order of its first property
	names map[string][]string // by cells
}

func (r *sharedRows) add(name, cells string) {
	if r.names == nil {
		r.names = map[string][]string{}
	}
	if r.names[cells] == nil {
		r.cells = append(r.cells, cells)
	}
	r.names[cells] = append(r.names[cells], name)
}

func (r *sharedRows) write(w *strings.Builder) {
	for _, cells := range r.cells {
		fmt.Fprintf(w, "| `%s` | %s |\n", strings.Join(r.names[cells], "`, `"), cells)
	}
}

// statusSection lists the properties of one status, one row per reason.
func statusSection(w *strings.Builder, status Status, title, text string) {
	fmt.Fprintf(w, "\n## %s\n\n%s\n\n| properties | reason |\n|---|---|\n", title, text)

	var rows sharedRows
	for _, d := range slices.Concat(brokerTable.sorted, topicTable.sorted) {
		if d.Status() == status {
			rows.add(d.Name, cell(d.Doc))
		}
	}
	rows.write(w)
}

func code(s, ifEmpty string) string {
	if s == "" {
		return ifEmpty
	}
	return "`" + s + "`"
}

// cell escapes text for a table cell.
func cell(s string) string {
	return strings.NewReplacer("|", `\|`, "*", `\*`, "<", "&lt;", "_", `\_`).Replace(s)
}
