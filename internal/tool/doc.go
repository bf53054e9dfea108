// Package tool lists the subcommands of barnabas that replace Apache Kafka's scripts,
// such as kafka-topics, kafka-configs and kafka-console-producer.
//
// Each command is a [cli.Command]: its actions, its options and the function that runs it. Parsing,
// help, shell completion and the page in docs/reference/commands all derive from that
// definition. A command touches only the files that its command line names, and the saved
// profiles. It accepts everything that Kafka 3.9's script accepts, and the reference marks our additions.
//
// Invariants:
//
//  1. Under the name of a script, standard output and exit status are
//     those of Kafka 3.9.1's script, except for times, ids and hash table order.
//     Standard error gives the same cause in our own words, without Java's stack traces. Kafka's
//     wording stays there only in a broker's message, and in an error that a thing exists or does not.
//  2. Options are parsed as by jopt-simple without abbreviations: --name value or
//     --name=value, and a value may begin with --.
//  3. With --output json, standard output is one JSON document, or one per line
//     for streaming commands.
//  4. A command prompts only if standard input is a terminal; --yes skips that.
//     The exception is acls remove, which prompts whatever its input is, as in Kafka.
//  5. A profile's credentials go only to its own addresses. The default profile applies
//     only to a command line that reads, creates, produces or is a dry run, and never to Kafka's scripts.
//  6. Under the name barnabas, a command that failed to do its work exits with a nonzero status,
//     and says why on standard error.
//  7. A dry run sends only requests that read, or that validate in Kafka's own protocol. It never
//     relies on a field that an earlier release would ignore.
//
// A command has no lock. Its goroutines exit before it returns.
package tool
