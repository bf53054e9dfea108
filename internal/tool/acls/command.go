package acls

import (
	"slices"
	"strings"

	"barnabas/internal/tool/cli"
)

// ACLsCommand is kafka-acls (kafka.admin.AclCommand).
func ACLsCommand() *cli.Command {
	return &cli.Command{
		Name: "acls", Script: "kafka-acls", Short: "List, add and remove ACLs",
		Long: "Options that name resources, principals, hosts and operations can be repeated. " +
			"With --authorizer-properties the command works directly on ZooKeeper and needs no running broker.",
		Actions: aclActions,
		Options: aclOptions,
		Instead: map[string]string{
			"grant":      "To allow something: barnabas acls add --allow-principal User:NAME --producer --topic TOPIC --bootstrap-server HOST:PORT",
			"revoke":     "To take a right away: barnabas acls remove --allow-principal User:NAME --producer --topic TOPIC --bootstrap-server HOST:PORT",
			"--user":     "Use --allow-principal User:NAME, or --principal User:NAME with list.",
			"--prefix":   "Use --resource-pattern-type prefixed.",
			"--prefixed": "Use --resource-pattern-type prefixed.",
		},
		Run: runACLs,
	}
}

var (
	changeOptions = []string{"allow-principal", "deny-principal", "topic", "group", "cluster", "producer", "consumer", "operation", "resource-pattern-type", "dry-run"}
	rareSelectors = []string{"transactional-id", "delegation-token", "user-principal", "authorizer-properties", "authorizer", "zk-tls-config-file"}
	rareOfChanges = slices.Concat([]string{"allow-host", "deny-host", "idempotent"}, rareSelectors)
)

var aclActions = []cli.Action{
	{
		Word: "list", Aliases: []string{"describe"}, Summary: "Show the ACLs of some resources, or all.", Effect: cli.Reads,
		Options:  []string{"principal", "topic", "group", "cluster", "resource-pattern-type"},
		Rare:     rareSelectors,
		Examples: []string{"barnabas acls list --principal User:billing", "barnabas acls list --topic orders --resource-pattern-type match"},
	},
	{
		Word: "add", Aliases: []string{"create"}, Summary: "Allow or deny principals the use of resources.",
		Details: "Repeat an option for more values. \"barnabas users create\" makes a login together with its ACLs. " +
			"For a team's rights, name its group at the OAuth or OIDC provider, as in Group:payments.",
		Options: changeOptions,
		Rare:    rareOfChanges,
		Texts:   map[string]string{"resource-pattern-type": "With prefixed, the ACLs cover all names that begin with the given one."},
		Examples: []string{
			"barnabas acls add --allow-principal User:billing --producer --topic invoices --profile prod",
			"barnabas acls add --allow-principal User:billing --consumer --topic orders -g billing -b localhost:9092",
			"barnabas acls add --deny-principal User:intern --operation Write --topic orders --profile prod",
		},
	},
	{
		Word: "remove", Aliases: []string{"delete"}, Summary: "Remove ACLs.",
		Details: "Without a principal, it removes all ACLs of the resources. It asks for each resource, unless you add -y.",
		Options: append(slices.Clone(changeOptions), "yes"),
		Rare:    append(slices.Clone(rareOfChanges), "force"),
		Examples: []string{
			"barnabas acls remove --allow-principal User:billing --producer --topic invoices -y --profile prod",
			"barnabas acls remove --topic orders --dry-run",
		},
	},
}

var aclOptions = []cli.Option{
	cli.Bootstrap, cli.CommandConfig, cli.DryRun, cli.Yes.OutsideScript(),
	{Name: "authorizer-properties", Arg: "name=value",
		Text: "A setting for direct access to ZooKeeper, such as zookeeper.connect=localhost:2181 or zookeeper.set.acl=true."},
	{Name: "authorizer", Arg: "class", Text: "The authorizer for --authorizer-properties. Only Kafka's own are supported."},
	{Name: "zk-tls-config-file", Arg: "file", Text: "Properties with the zookeeper.ssl.* settings for --authorizer-properties."},

	{Name: "list", Text: "List the ACLs of the selected resources, or all ACLs."},
	{Name: "add", Text: "Add ACLs."},
	{Name: "remove", Text: "Remove ACLs. Without a principal, remove all ACLs of the selected resources."},
	{Name: "force", Text: "Remove without asking for confirmation."},

	{Name: "topic", Arg: "topic", Topic: true, Text: "Select a topic, or all with '*'."},
	{Name: "group", Arg: "group", Group: true, Text: "Select a group, or all with '*'."},
	{Name: "cluster", Text: "Select the cluster itself."},
	{Name: "transactional-id", Arg: "id", Text: "Select a transactional id, or all with '*'."},
	{Name: "delegation-token", Arg: "id", Text: "Select a delegation token, or all with '*'."},
	{Name: "user-principal", Arg: "principal", Text: "Select a user as the resource of CreateTokens and DescribeTokens."},
	{Name: "resource-pattern-type", Arg: "type", Default: "LITERAL", Values: []string{"any", "match", "literal", "prefixed"},
		Text: "Whether the names are literal or prefixed. Except when adding, any selects both, and match every pattern that applies to the name."},

	{Name: "principal", Arg: "principal", Optional: true, Text: "List only the ACLs of this principal."},
	{Name: "allow-principal", Arg: "principal", Text: "Who is allowed, as in User:billing. 'User:*' means everyone."},
	{Name: "deny-principal", Arg: "principal", Text: "Who is denied, whatever other ACLs allow."},
	{Name: "allow-host", Arg: "address", Text: "Allow only from this IP address. The default is any."},
	{Name: "deny-host", Arg: "address", Text: "Deny only from this IP address. The default is any."},

	{Name: "operation", Arg: "name", Default: "All", Values: operationNames(-1), Text: "One of " + strings.Join(operationNames(-1), ", ") + ", or a list as in read,describe."},
	{Name: "producer", Text: "What a producer needs: Write and Describe on topics and transactional ids, and Create on topics."},
	{Name: "consumer", Text: "What a consumer needs: Read on topics and groups, and Describe on topics."},
	{Name: "idempotent", Text: "With --producer, include IdempotentWrite on the cluster."},
}
