package console

import "barnabas/internal/tool/cli"

// The help that these commands share, and where the reference has it.
var (
	execPassage      = cli.Passage{Text: execHelp, Link: "The command of --exec finds the rest of its record [in variables](../records.md#running-a-command-for-each-record)."}
	formatterPassage = cli.Passage{Text: formatterHelp, Link: "It takes the formatter properties of [console-consumer](console-consumer.md)."}
	readerPassage    = cli.Passage{Text: readerHelp, Link: "It takes the reader properties of [console-producer](console-producer.md)."}
	serdePassage     = cli.Passage{Text: serdeHelp, Link: "It takes the schema properties of [console-producer](console-producer.md)."}
)
