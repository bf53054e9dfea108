package console

import (
	"maps"
	"math"
	"strconv"

	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ProduceCommand is the console producer with safe settings. Kafka has no counterpart.
func ProduceCommand() *cli.Command {
	return &cli.Command{
		Name: "produce", Short: "Write lines of standard input to a topic",
		Purpose: "This tool sends each line of standard input as a record.",
		Long: "It is idempotent and waits for all in-sync replicas, whatever the profile says, so a retry adds no duplicate. " +
			"The exit status is 1 unless every record was acknowledged.\n" +
			`With --input json a line is {"key":"k","value":"v","headers":[{"key":"h","value":"x"}]}. ` +
			"Only the value is required. A key or value may be null, or be given as keyBase64 or valueBase64.",
		Example: []string{
			"echo hello | barnabas produce greetings",
			"barnabas produce orders --property value.format=schema < orders.jsonl",
			"barnabas consume orders --raw --output json | barnabas produce copy --input json",
		},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "input", Arg: "text or json", Default: "text", Values: []string{"text", "json"},
				Text: "Whether a line is a value, or a whole record as consume --raw --output json prints it."},
			{Name: "keep-partitions", Text: "With --input json, use each line's partition. Otherwise the key decides."},
			{Name: "keep-timestamps", Text: "With --input json, use each line's timestamp. Retention counts from it."},
			{Name: "property", Arg: "name=value", Text: "A reader property of console-producer, such as parse.key=true." + serdeHelp},
			{Name: "topic", Arg: "topic", Topic: true, Text: "The topic. It may also be a positional argument."},
			yesOption,
		},
		Run: runProduce,
	}
}

const producingCreates = "Producing may create it."

func runProduce(c *cli.Call) error {
	a := c.Args
	topic, err := oneTopic(a)
	if err != nil {
		return err
	}
	switch format := a.Text("input"); {
	case format != "text" && format != "json":
		return cli.Usage("--input %q: expected text or json", format)
	case format == "text" && a.Count("keep-partitions", "keep-timestamps") > 0:
		return cli.Usage("--keep-partitions and --keep-timestamps need --input json.")
	}
	props, err := idempotentProperties(c)
	if err != nil {
		return err
	}
	missing, known, err := lookUpTopic(c.Context, props["bootstrap.servers"], props, topic)
	if missing {
		err = c.CautionUnknown("topic", topic, known, producingCreates)
	}
	if err != nil {
		return err
	}
	// Only the delivery timeout ends the retries, even of a request that may have been written.
	// A topic that no broker creates is not worth that wait.
	sent, err := sendInput(c, props, kgo.AllowIdempotentProduceCancellation(), kgo.UnknownTopicRetries(20))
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

// idempotentProperties returns the client's properties with the settings that produce promises.
func idempotentProperties(c *cli.Call) (map[string]string, error) {
	given, err := cli.ReadProperties(c.Args.Text("command-config"))
	if err != nil {
		return nil, err
	}
	props := map[string]string{
		"batch.size":          "16384", // within any usual max.message.bytes
		"linger.ms":           "5",
		"delivery.timeout.ms": "60000",
		"retries":             strconv.Itoa(math.MaxInt32),
	}
	maps.Copy(props, given)
	props["bootstrap.servers"] = c.Servers(c.Args.Text("bootstrap-server"), given)
	props["enable.idempotence"] = "true"
	props["acks"] = "all"
	// The file may be that of an application, which its transactional id would fence.
	for _, name := range []string{"transactional.id", "request.required.acks", "key.serializer", "value.serializer"} {
		delete(props, name)
	}
	return props, nil
}
