package schemas

import (
	"strings"

	"barnabas/internal/tool/cli"
)

// SchemasCommand manages a schema registry. Kafka has no counterpart.
func SchemasCommand() *cli.Command {
	return &cli.Command{
		Name: "schemas", Short: "List, register, check, delete and copy schemas",
		Long: "It finds the cluster's own registry through the brokers, and uses the TLS settings and the password or OAuth token of --command-config. " +
			"For another registry, give --registry-url and Confluent's client properties, such as basic.auth.user.info.",
		Actions: schemaActions,
		Options: schemaOptions,
		Instead: map[string]string{
			"compatibility": "To set a level: barnabas schemas set-compatibility SUBJECT --level FULL --bootstrap-server HOST:PORT",
			"subjects":      "To list them: barnabas schemas list",
			"versions":      "To list them: barnabas schemas list SUBJECT",
			"show":          "To print a schema: barnabas schemas describe SUBJECT",
			"update":        "To add a version: barnabas schemas register SUBJECT -f FILE --bootstrap-server HOST:PORT",

			"--compatibility": "Use the action set-compatibility, with --level LEVEL.",
			"--format":        "For the type of a schema, use --type AVRO, PROTOBUF or JSON. For the output, use -o json.",
			"--topic":         "Name the subject after the action. " + subjectNames,
			"--url":           "For another registry than the cluster's own, use --registry-url URL.",
			"--version":       "For a version of a subject, use --schema-version VERSION.",
		},
		Run: runSchemas,
	}
}

const subjectNames = "Serializers use the subjects TOPIC-key and TOPIC-value."

var schemaActions = []cli.Action{
	{
		Word: "register", Aliases: []string{"create", "add"}, Summary: "Add a schema to a subject, unless it is there.",
		Details: subjectNames + " Local files that the schema imports are registered first. " +
			"The cluster has a registry if a broker was started with schema.registry.listen, such as 127.0.0.1:8081.",
		Operands: "SUBJECT", Operand: "subject", Effect: cli.Adds,
		Options:  []string{"file", "type", "import-path", "reference", "normalize", "registry-url"},
		Examples: []string{"barnabas schemas register orders-value -f order.avsc"},
	},
	{
		Word: "check", Summary: "Check whether a schema is compatible with a subject.",
		Details:  "It also checks each changed import against its own subject. It registers nothing, and exits with 1 if one is incompatible.",
		Operands: "SUBJECT", Operand: "subject", Effect: cli.Reads,
		Options: []string{"file", "schema-version", "type", "import-path", "reference", "normalize", "registry-url"},
		Texts:   map[string]string{"schema-version": "Check against this version alone: a number, or latest."},
		Examples: []string{
			"barnabas schemas check orders-value -f order.avsc",
			"barnabas schemas check orders-value -f schemas/orders/order.avsc --import-path schemas",
		},
	},
	{
		Word: "list", Summary: "List the subjects, or the versions of one.",
		Operands: "[SUBJECT]", Operand: "subject", Effect: cli.Reads,
		Options:  []string{"deleted", "registry-url"},
		Examples: []string{"barnabas schemas list", "barnabas schemas list orders-value"},
	},
	{
		Word: "describe", Aliases: []string{"get"}, Summary: "Print a schema.",
		Operands: "[SUBJECT]", Operand: "subject", Effect: cli.Reads,
		Options:  []string{"schema-version", "id", "deleted", "registry-url"},
		Texts:    map[string]string{"schema-version": "Print this version in place of the latest."},
		Examples: []string{"barnabas schemas describe orders-value", "barnabas schemas describe --id 1"},
	},
	{
		Word: "set-compatibility", Summary: "Set which changes a subject accepts.",
		Details:  "Without a subject, it sets the level of all that have none of their own.",
		Operands: "[SUBJECT]", Operand: "subject",
		Options:  []string{"level", "registry-url"},
		Examples: []string{"barnabas schemas set-compatibility orders-value --level FULL --profile prod"},
	},
	{
		Word: "delete", Summary: "Delete a subject, or one version of it.",
		Details:  "The schemas are still served by id, until a second deletion with --permanent.",
		Operands: "SUBJECT", Operand: "subject",
		Options:  []string{"schema-version", "permanent", "dry-run", "yes", "registry-url"},
		Texts:    map[string]string{"schema-version": "Delete only this version: a number, or latest."},
		Examples: []string{"barnabas schemas delete orders-value --schema-version 1 --profile prod"},
	},
	{
		Word: "copy", Summary: "Copy the schemas of another registry, with their ids.",
		Details: "Until --cutover, the cluster's registry takes no new schemas.", Effect: cli.Adds,
		Options: []string{"from", "from-config", "cutover", "dry-run", "registry-url"},
		Examples: []string{
			"barnabas schemas copy --from https://registry.example.org --from-config old.properties",
			"barnabas schemas copy --from https://registry.example.org --from-config old.properties --cutover",
		},
	},
	{
		Word: "accept-loss", Summary: "End the report that the topic _schemas has lost schemas.",
		Details:  "Their ids stay used, and records with those ids stay unreadable.",
		Options:  []string{"dry-run", "yes"},
		Examples: []string{"barnabas schemas accept-loss --profile prod"},
	},
}

var levels = strings.Fields("BACKWARD BACKWARD_TRANSITIVE FORWARD FORWARD_TRANSITIVE FULL FULL_TRANSITIVE NONE")

var schemaOptions = []cli.Option{
	cli.Bootstrap, cli.CommandConfig, cli.Yes,
	{Name: "registry-url", Arg: "url", Text: "The registry, if it is not the cluster's own."},
	{Name: "dry-run", Text: "Show what would be done, and change nothing."},

	{Name: "register", Text: "Register --file under the subject, after the local files that it imports, unless it is there."},
	{Name: "check", Text: "Check whether --file is compatible with the subject, and each changed import with its own."},
	{Name: "list", Text: "List the subjects, or the versions of one."},
	{Name: "describe", Text: "Print a version of the subject, or the schema with --id."},
	{Name: "set-compatibility", Arg: "level", Values: levels, Text: "Set the compatibility level of the subject, or the default."},
	{Name: "delete", Text: "Delete the subject, or one version of it."},
	{Name: "copy", Text: "Copy the schemas of --from with their ids."},
	{Name: "accept-loss", Text: "End the report that the topic _schemas has lost schemas."},

	{Name: "subject", Arg: "subject", Text: "The same as the name after the action. " + subjectNames},
	{Name: "schema-version", Arg: "version", Text: "The version to describe, delete or check against: a number, or latest."},
	{Name: "id", Arg: "id", Text: "Print the schema that has this id."},
	{Name: "deleted", Text: "Include what is soft-deleted."},
	{Name: "permanent", Text: "Remove what is already soft-deleted. Records with its ids become unreadable."},
	{Name: "level", Arg: "level", Values: levels, Text: "NONE, or BACKWARD, FORWARD or FULL with or without _TRANSITIVE."},

	{Name: "file", Aliases: []string{"f", "schema"}, Arg: "file", Text: "The schema; - is standard input."},
	{Name: "type", Arg: "type", Values: []string{"AVRO", "PROTOBUF", "JSON"},
		Text: "The type of the schema. By default .avsc is AVRO, .proto PROTOBUF and .json JSON."},
	{Name: "reference", Arg: "name=subject:version", Text: "A registered schema that the file imports under this name. It may be repeated."},
	{Name: "import-path", Arg: "directory",
		Text: "A directory with files that the schema imports, beside its own: by path, Avro type or $id. A path with .. must stay within it. It may be repeated."},
	{Name: "normalize", Text: "Normalize the schema first."},

	{Name: "from", Arg: "url", Text: "The registry to copy from. It is only read."},
	{Name: "from-config", Arg: "file",
		Text: "Client properties for --from, such as basic.auth.user.info, bearer.auth.token and schema.registry.ssl.*."},
	{Name: "cutover", Text: "Copy for the last time, and take new schemas again. Omit --from if that registry is gone."},
}
