package console

const (
	byKey         = "To print the records of one key, use --where 'key = VALUE'. To see each record's key, use --verbose."
	byContent     = "To search, use --where TEXT, or a condition such as --where 'status = failed'."
	byHeader      = "To see the headers, use --verbose. --where TEXT also searches them."
	allFields     = "Use --verbose, which adds each record's key, headers, time and position."
	fromWhere     = "Use --since TIME, such as 2h or 2026-01-02, or -p NUMBER --offset FIRST- with the final dash."
	toWhere       = "Use --until TIME, such as 2h or 2026-01-02, or -p NUMBER --offset FIRST-LAST."
	fromStart     = "Leave it out: consume starts there, as does a new group. To rewind one, use \"barnabas groups reset-offsets GROUP --to-earliest\"."
	onlyNew       = "To print only new records, use --last 0 --follow."
	stopsAtTheEnd = "Leave it out: consume stops at the end unless you give --follow."
	decodesAnyway = "Records with a schema are decoded anyway. For another registry than the cluster's, use --property schema.registry.url=URL."
)

// consumeAdvice is for the options that people expect of consume.
var consumeAdvice = map[string]string{
	"--key":           byKey,
	"-k":              byKey,
	"--filter":        byContent,
	"--grep":          byContent,
	"--search":        byContent,
	"--value":         byContent,
	"--header":        byHeader,
	"--headers":       byHeader,
	"--keys":          allFields,
	"--print-key":     allFields,
	"--print-keys":    allFields,
	"--show-keys":     allFields,
	"--print-headers": allFields,

	"--from":        fromWhere,
	"--start":       fromWhere,
	"--from-offset": fromWhere,
	"--to":          toWhere,
	"--end":         toWhere,
	"--beginning":   fromStart,
	"--earliest":    fromStart,
	"--from-latest": onlyNew,
	"--latest":      onlyNew,
	"-e":            stopsAtTheEnd,
	"--timeout":     stopsAtTheEnd,
	"--timeout-ms":  stopsAtTheEnd,

	"--schema":          decodesAnyway,
	"--avro":            decodesAnyway,
	"--registry-url":    decodesAnyway,
	"--schema-registry": decodesAnyway,

	"--tail":     "Use --last COUNT, and --follow to wait for more.",
	"--limit":    "Use -n COUNT.",
	"-c":         "To stop after some records, use -n COUNT.",
	"-G":         "Use -g GROUP.",
	"--group-id": "Use -g GROUP.",
	"--format":   "Use -o json, or --verbose.",
	"--csv":      "Use -o csv.",
	"--fields":   "Use -o csv --columns NAMES.",
}

const (
	keyedLines   = "To split each line into its key and value, use --key-separator TEXT. For a table, use --input csv."
	recordLines  = "For lines that are whole records in JSON, use --input json. Any other line is sent as it is. -o json prints the count as JSON."
	nullValue    = `To delete a key from whichever partition holds it, use "barnabas topics delete-key". For a tombstone, send the line {"key":"KEY","value":null} with --input json.`
	compressWith = "Set compression.type in --command-config FILE."
)

// produceAdvice is for the options that people expect of produce.
var produceAdvice = map[string]string{
	"-n":          "It sends every line. For only some, use --lines 1-10.",
	"--schema":    "To encode with the topic's schema, use --property value.format=schema.",
	"--schema-id": "Use --property value.schema.id=ID, or value.format=schema for the topic's latest.",
	"--value":     pipeAdvice,
	"--message":   pipeAdvice,
	"-m":          pipeAdvice,

	"--separator":   keyedLines,
	"--delimiter":   keyedLines,
	"--parse-key":   keyedLines,
	"--csv":         "Use --input csv.",
	"--columns":     "With --input csv, the header names the columns. To replace its names, use --column-names.",
	"--json":        recordLines,
	"--format":      recordLines,
	"--tombstone":   nullValue,
	"--null":        nullValue,
	"--compression": compressWith,
	"-z":            compressWith,

	"--acks":      "Leave it out: produce always waits for all in-sync replicas.",
	"--timestamp": `Give each line a "timestamp" in milliseconds, and use --input json --keep-timestamps.`,
}
