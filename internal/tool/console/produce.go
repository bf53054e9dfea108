package console

import (
	"cmp"
	"maps"
	"os"
	"time"

	"barnabas/internal/config/delivery"
	"barnabas/internal/tool/cli"
)

// ProduceCommand is the console producer with safe settings. Kafka has no counterpart.
func ProduceCommand() *cli.Command {
	return &cli.Command{
		Name: "produce", Short: "Write lines or CSV rows of standard input to a topic",
		Long: "It is idempotent and waits for all in-sync replicas, whatever the profile says, so a retry adds no duplicate. " +
			"It stops at the first line that fails, or at a signal, and then lists the lines that are stored, unknown and not stored.\n" +
			"A key chooses its partition as in Java's producer. librdkafka's default differs, so to replace a record, " +
			"find its partition with \"barnabas consume --verbose\" and give --partition. To delete one, use \"barnabas topics delete-key\".\n" +
			`With --input json a line is {"key":"k","value":"v","headers":[{"key":"h","value":"x"}]}. ` +
			`The headers may also be an object, as in {"h":"x"}. ` +
			"Only the value is required. A key or value may be null, or be given as keyBase64 or valueBase64.\n" +
			csvHelp + "\n" + readerHelp + "\n" + serdeHelp,
		Passages: []cli.Passage{readerPassage, serdePassage},
		Actions: []cli.Action{{
			Summary:  "Send each line of standard input to a topic, as one record.",
			Details:  "On a terminal, end the input with Ctrl-D. The exit status is 1 unless every record was acknowledged.",
			Operands: "TOPIC", Operand: "topic", Effect: cli.Adds,
			Options: []string{"key", "key-separator", "key-field", "header", "partition", "file", "input", "property"},
			Rare:    []string{"column-separator", "header-line", "column-names", "decimal-mark", "keep-partitions", "keep-timestamps", "lines", "yes"},
			Examples: []string{
				"echo hello | barnabas produce greetings",
				"echo corrected | barnabas produce orders -k 42 -p 0 -H source=repair",
				"barnabas produce orders --key-separator : < orders.txt",
				"barnabas produce customers --input csv --key-field id < customers.csv",
				"barnabas consume orders --raw -o json | barnabas produce copy --input json",
			},
		}},
		Instead: produceAdvice,
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "column-names", Arg: "names", Text: "With --input csv, name all columns in their order, as in id,name,,city. An empty name leaves its column out."},
			{Name: "column-separator", Arg: "character", Text: `With --input csv, what separates the cells, if the header does not show it. \t is a tab.`},
			{Name: "decimal-mark", Arg: "character", Values: []string{".", ","}, Text: "With --input csv and a schema, whether fractions have a point or a comma."},
			{Name: "header-line", Arg: "number", Text: "With --input csv, the line of the header. What precedes it is skipped. 0 is for a file without one."},
			{Name: "file", Aliases: []string{"f"}, Arg: "file", Text: "Send this whole file as one record, with its newlines. - is standard input."},
			{Name: "header", Aliases: []string{"H"}, Arg: "name=value", Text: "Add this header to each record. NAME:VALUE works if it has no =. It may be repeated."},
			{Name: "input", Arg: "format", Default: "text", Values: []string{"text", "json", "csv"},
				Text: "With text a line is a value. With json it is a whole record, as consume --raw -o json prints it. " +
					"With csv each row becomes a JSON object, named by the header."},
			{Name: "keep-partitions", Text: "With --input json, use each line's partition. Otherwise the key decides."},
			{Name: "keep-timestamps", Text: "With --input json, use each line's timestamp. Retention counts from it."},
			{Name: "key", Aliases: []string{"k"}, Arg: "text", Text: "The key of each record."},
			{Name: "key-field", Arg: "name", Text: "Take the key from this column, or from this field of lines that are JSON objects."},
			{Name: "key-separator", Aliases: []string{"K"}, Arg: "text", Separator: true,
				Text: `Split each line at the first such text into its key and value. \t is a tab.`},
			linesOption,
			{Name: "partition", Aliases: []string{"p"}, Arg: "number", Text: "Send each record to this partition, whatever its key."},
			{Name: "property", Arg: "name=value", Text: "A reader property of console-producer, such as parse.headers=true, or value.format=schema to encode with the topic's schema."},
			{Name: "topic", Aliases: []string{"t"}, Arg: "topic", Topic: true, Text: "The topic. It may also be a positional argument."},
			yesOption,
		},
		Run: runProduce,
	}
}

const pipeAdvice = "The values come from standard input, as in \"echo hello | barnabas produce TOPIC --bootstrap-server HOST:PORT\"."

const producingCreates = "Producing may create it."

// runProduce sends the input to one topic. It cautions the user first if the topic is missing,
// because producing may create it. The number of records is printed only on a terminal or as JSON.
func runProduce(c *cli.Call) error {
	a := c.Args
	topic, err := oneTopic(a)
	if err != nil {
		if len(a.Rest) > 0 && topic != "" {
			err = cli.Terse("Name one topic, and put quotes around an option's value that has spaces. %s", pipeAdvice)
		}
		return cmp.Or(misplacedFile(a), err)
	}
	switch format := a.Text("input"); {
	case format != "text" && format != "json" && format != "csv":
		return cli.Usage("--input %q: expected text, json or csv", format)
	case format != "json" && a.Count("keep-partitions", "keep-timestamps") > 0:
		return cli.Usage("--keep-partitions and --keep-timestamps need --input json.")
	}
	_, err = a.One("file")
	err = cmp.Or(err, a.Exclude("file", "lines"), a.Exclude("partition", "keep-partitions"), checkKeySeparator(a), checkKeyField(a), checkTableOptions(a))
	if err != nil {
		return err
	}

	props, policy, err := produceSettings(c)
	if err != nil {
		return err
	}
	s, err := newSender(c, props, policy)
	if err != nil {
		return err
	}
	defer s.close()

	to, err := lookUpDestination(c.Context, c, props, topic)
	if to.missing {
		err = c.CautionUnknown("topic", topic, to.others, producingCreates)
	}
	if err != nil {
		return err
	}

	sent, err := s.sendInput(props, to)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return c.PrintJSON(map[string]any{"topic": topic, "produced": sent})
	case c.Screen:
		c.Notef("Produced %s to %s.", cli.Counted(sent, "record"), topic)
	}
	return nil
}

// misplacedFile returns an error if a surplus argument names a file.
func misplacedFile(a *cli.Args) error {
	for _, word := range a.Rest {
		info, err := os.Stat(word)
		if err == nil && !info.IsDir() {
			return cli.Usage("To send each line of a file, use < %s. To send it as one record, use --file %[1]s.", word)
		}
	}
	return nil
}

// produceSettings returns the client's properties with the settings that produce promises.
func produceSettings(c *cli.Call) (map[string]string, *delivery.Policy, error) {
	given, err := cli.ReadProperties(c.Args.Text("command-config"))
	if err != nil {
		return nil, nil, err
	}

	policy := &delivery.Policy{ConnectsEarly: true, LargeBatches: given["batch.size"] == ""}
	if given["delivery.timeout.ms"] == "" {
		policy.Timeout = time.Minute
	}

	props := map[string]string{
		"batch.size":                   "16384",   // for a topic whose max.message.bytes is unknown
		"buffer.memory":                "8388608", // also bounds what is unknown after an outage
		"linger.ms":                    "5",
		"queue.buffering.max.messages": "65536",
	}
	maps.Copy(props, given)
	props["bootstrap.servers"] = c.Servers(c.Args.Text("bootstrap-server"), given)
	props["enable.idempotence"] = "true"
	props["acks"] = "all"

	// The file may be that of an application, which its transactional id would fence.
	for _, name := range []string{"transactional.id", "request.required.acks", "key.serializer", "value.serializer"} {
		delete(props, name)
	}
	return props, policy, nil
}
