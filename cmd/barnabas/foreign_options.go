package main

import (
	"regexp"

	"barnabas/internal/tool/cli"
)

// difference is an option of kcat or rpk that means something else here, or that our command lacks.
// docs/reference/kcat-rpk.md lists them all.
type difference struct {
	// options are the other tool's spellings, with spaces between them. Without any, the command itself differs.
	options string
	// value, if set, is a regular expression for the values with which the option differs.
	value string
	// unless is set if other options of the line can remove the difference.
	unless func(*cli.Args) bool
	// text says what differs, and what to type. {} stands for the value.
	text string
}

func (d difference) holds(value string, a *cli.Args) bool {
	return regexp.MustCompile(d.value).MatchString(value) && (d.unless == nil || !d.unless(a))
}

func namesPartition(a *cli.Args) bool { return a.Has("partition") }

func namesEnd(a *cli.Args) bool { return a.Count("follow", "count", "last", "until") > 0 }

const (
	clientPropertiesAdvice = "Name the brokers with -b HOST:PORT. Put other client properties, by Java's names, into --command-config FILE."
	compressionAdvice      = "Set compression.type in --command-config FILE."
	tombstoneAdvice        = "To send empty values as null, use --property null.marker= with nothing after the equals sign."
	anyPartitionAdvice     = "-p takes no negative number. Leave it out to use all partitions."
	noEquivalent           = "It has no equivalent, so leave it out."
)

var kcatCommon = []difference{
	{options: "-F -X", text: clientPropertiesAdvice},
	{options: "-q -d -E -m", text: noEquivalent},
}

var kcatProduce = []difference{
	{options: "-K -k", unless: namesPartition,
		text: "A key may go to another partition than with kcat, which hashes it with CRC-32. This command uses murmur2, as Java does. " +
			"Choose the partition with -p NUMBER, or give kcat -X partitioner=murmur2_random."},
	{options: "-K", value: `\\[nrx]`, text: `-K expands only \t, and not kcat's other escapes. Give the character itself.`},
	{options: "-H", value: `^[^=]*$`,
		text: "kcat sends a header without = as a name with a null value. Here -H takes NAME=VALUE or NAME:VALUE, and a null value needs --input json."},
	{options: "-p", value: `^-`, text: anyPartitionAdvice},
	{options: "-c", text: "To send only the first lines, use --lines 1-COUNT."},
	{options: "-D", text: "Each line is a record. For values with newlines, use --file FILE or --input json."},
	{options: "-l", text: "To send each line of a file, use < FILE."},
	{options: "-z", text: compressionAdvice},
	{options: "-Z", text: tombstoneAdvice},
	{options: "-T -v", text: noEquivalent},
}

var kcatConsume = []difference{
	{unless: namesEnd, text: "Unlike kcat, this command stops at the end of the topic. To wait for new records, add --follow."},
	{options: "-o", value: `^beginning$`, text: "-o is the output format here. Leave it out to start at the beginning."},
	{options: "-o", value: `^end$`, text: "-o is the output format here. For only new records, use --last 0 --follow."},
	{options: "-o", value: `^stored$`, text: "-o is the output format here. To go on at a group's offsets, use -g GROUP."},
	{options: "-o", value: `^\d`, text: "-o is the output format here. To start at an offset, use -p NUMBER --offset FIRST- with the final dash."},
	{options: "-o", value: `^-`, text: "-o is the output format here. For the newest records of all partitions together, use --last COUNT."},
	{options: "-o", value: `^[se]@`, text: "-o is the output format here. Use --since and --until, with a time such as 2026-01-02T12:00:00Z."},
	{options: "-f", text: "-f is --follow here, and takes no format as in kcat. For more fields, use -o json or --verbose."},
	{options: "-v", text: "-v adds each record's time, position, headers and key to the output, where kcat only logs more. Leave it out for the values alone."},
	{options: "-p", value: `^-`, text: anyPartitionAdvice},
	{options: "-c", text: "To stop after some records, use -n COUNT."},
	{options: "-e", text: "Leave it out: consume stops at the end unless you give --follow."},
	{options: "-G", text: "Use -g GROUP."},
	{options: "-J", text: "Use -o json, whose fields differ from kcat's."},
	{options: "-K", text: "Use --property print.key=true --property key.separator=TEXT."},
	{options: "-D", text: "Use --property line.separator=TEXT."},
	{options: "-O", text: "Use --property print.offset=true."},
	{options: "-Z", text: "Use --property null.literal=NULL."},
	{options: "-s", text: "Records with a schema are decoded anyway. For a binary number, use --property value.format=integer or key.format=integer."},
	{options: "-r", text: "Use --property schema.registry.url=URL."},
	{options: "-u", text: "Leave it out: the output is flushed after each fetch."},
}

var kcatList = []difference{
	{options: "-t", value: `\.`, text: "Unlike in kcat, -t is a regular expression, whose dot matches any character. For exactly one topic, give its name without -t."},
	{options: "-J", text: "Use -o json, whose fields differ from kcat's."},
	{options: "-v", text: noEquivalent},
}

var rpkCommon = []difference{
	{options: "-X --config-opt --config --user --password --sasl-mechanism --tls-enabled", text: clientPropertiesAdvice},
}

var rpkProduce = []difference{
	{options: "-f", text: "-f is --file here, and not rpk's input format. For lines with keys, use -K SEPARATOR or --input json."},
	{options: "-H --header", value: `^[^:]*=.*:`, text: "A header's name ends at the first = here, and at the colon in rpk. A name that contains = needs --input json."},
	{options: "-o", value: `%|^$`, text: "-o takes no format for each record, as it does in rpk. -o json prints the count at the end."},
	{options: "-p --partition", value: `^-`, text: anyPartitionAdvice},
	{options: "--format", text: "For lines with keys, use -K SEPARATOR or --input json."},
	{options: "--output-format", text: "Nothing is printed for each record. -o json prints the count at the end."},
	{options: "--acks", text: "Leave it out: produce always waits for all in-sync replicas."},
	{options: "--allow-auto-topic-creation", text: "Leave it out: the brokers' auto.create.topics.enable decides."},
	{options: "-z --compression", text: compressionAdvice},
	{options: "--delivery-timeout", text: "Set delivery.timeout.ms in --command-config FILE."},
	{options: "--max-message-bytes", text: "Leave it out: the topic's max.message.bytes decides."},
	{options: "--schema-id", text: "Use --property value.schema.id=ID, or value.format=schema for the topic's latest."},
	{options: "--schema-key-id", text: "Use --property key.schema.id=ID, or key.format=schema for the topic's latest."},
	{options: "--schema-type --schema-key-type", text: "Use --property value.schema.message=NAME or key.schema.message=NAME."},
	{options: "-Z --tombstone", text: tombstoneAdvice},
	{options: "-v --verbose", text: noEquivalent},
}

var rpkConsume = []difference{
	{unless: namesEnd, text: "Unlike rpk, this command stops at the end of the topic. To wait for new records, add --follow."},
	{options: "--offset", value: `^\d+$`, text: "--offset {} is that one record here, where rpk starts at it. To start there, use --offset {}- with the final dash."},
	{options: "-o", value: `^\d+$`, text: "-o is the output format here. To start at that offset, use --offset {}- with the final dash."},
	{options: "-o --offset", value: `^(start|oldest|:end)$`, text: "rpk's offset {} needs no option here: consume reads from the start to the current end."},
	{options: "-o --offset", value: `^(end|newest)$`, text: "For rpk's offset {}, use --last 0 --follow."},
	{options: "-o --offset", value: `^-`, text: "For rpk's offset {}, use --last COUNT, which counts all partitions together."},
	{options: "-o --offset", value: `^(\+|\d+:|:\d)`, text: "For rpk's offset {}, use --offset FIRST- or FIRST-LAST, which are absolute and include both ends."},
	{options: "-o --offset", value: `^@`, text: "For rpk's offset {}, use --since and --until, with an age such as 90m or a time such as 2026-01-02T12:00:00Z."},
	{options: "-f", text: "-f is --follow here, and takes no format as in rpk. For more fields, use -o json or --verbose."},
	{options: "-v --verbose", text: "-v adds each record's time, position, headers and key to the output, where rpk only logs more. Leave it out for the values alone."},
	{options: "-n --num", value: `^0$`, text: "-n 0 does not mean all records, as it does in rpk. Leave it out."},
	{options: "-b", value: `^(range|roundrobin|sticky|cooperative-sticky)$`, text: "-b names the brokers here, and not rpk's balancer. Leave it out: consume offers all four assignors."},
	{options: "--balancer", text: "Leave it out: consume offers all four assignors."},
	{options: "--format --pretty-print", text: "Use -o json, or --verbose."},
	{options: "--meta-only", text: "Use --verbose --property print.value=false."},
	{options: "--partitions", text: "Use -p NUMBERS."},
	{options: "--read-committed --use-schema-registry", text: "Leave it out: that is the default."},
	{options: "-r --regex", text: "consume reads one topic. console-consumer takes a regular expression with --include."},
	{options: "--fetch-max-bytes --fetch-max-wait --print-control-records --rack", text: noEquivalent},
}

var rpkCreateSchema = []difference{
	{options: "--references", text: "Use --reference NAME=SUBJECT:VERSION, once for each."},
	{options: "--format", text: "Use -o json."},
	{options: "-v --verbose", text: noEquivalent},
}
