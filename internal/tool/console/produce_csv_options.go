package console

import (
	"encoding/csv"
	"slices"
	"strings"
	"unicode/utf8"

	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/input"
)

const csvHelp = "With --input csv, the header shows whether commas, semicolons or tabs separate the cells. " +
	"Every cell stays text, unless value.format=schema or value.schema.file gives its field a type."

// checkTableOptions finds the mistakes in the options of --input csv before anything connects.
func checkTableOptions(a *cli.Args) error {
	if a.Text("input") != "csv" {
		csvOnly := []string{"column-names", "column-separator", "decimal-mark", "header-line"}
		if i := slices.IndexFunc(csvOnly, a.Has); i >= 0 {
			return cli.Usage("--%s needs --input csv.", csvOnly[i])
		}
		return nil
	}

	switch mark := a.Text("decimal-mark"); {
	case a.Has("file"):
		return cli.Usage("--file sends a whole file as one record. To send each row, use < %s.", a.Text("file"))
	case a.Has("key-separator"):
		return cli.Usage("--key-separator does not go together with --input csv. Use --key-field, and --column-separator for the cells.")
	case a.Has("decimal-mark") && mark != "." && mark != ",":
		return cli.Usage("--decimal-mark %s: expected a point or a comma.", mark)
	}
	_, err := tableOptions(a)
	return err
}

func tableOptions(a *cli.Args) (options input.TableOptions, err error) {
	if a.Has("column-separator") {
		text := strings.ReplaceAll(a.Text("column-separator"), `\t`, "\t")
		if utf8.RuneCountInString(text) != 1 || strings.ContainsAny(text, "\"\r\n\uFFFD") {
			return options, cli.Usage(`--column-separator %s: expected one character, such as ';' or '\t'.`, a.Text("column-separator"))
		}
		options.Separator, _ = utf8.DecodeRuneInString(text)
	}

	if a.Has("column-names") {
		if options.Names, err = namesOption(a, "column-names"); err != nil {
			return options, err
		}
	}

	line, given, err := a.Integer("header-line", 64)
	switch {
	case err != nil || line < 0:
		return options, cli.Usage("--header-line %s: expected the number of one line, or 0.", a.Text("header-line"))
	case given && line == 0 && options.Names == nil:
		return options, cli.Usage("--header-line 0 needs --column-names.")
	case given && line == 0:
		line = input.NoHeader
	}
	options.HeaderLine = line
	return options, nil
}

// namesOption reads a list of columns as a row of CSV, so that a name in quotes may have a comma.
func namesOption(a *cli.Args, option string) ([]string, error) {
	reader := csv.NewReader(strings.NewReader(strings.Join(a.All(option), ",")))
	reader.TrimLeadingSpace = true
	rows, err := reader.ReadAll()
	if err != nil || len(rows) != 1 {
		return nil, cli.Usage(`--%s: expected names with commas between them, as in 'id,name,"city, state"'.`, option)
	}

	names := rows[0]
	for i := range names {
		names[i] = strings.TrimSpace(names[i])
		if names[i] != "" && slices.Contains(names[:i], names[i]) {
			return nil, cli.Usage("--%s has %q twice.", option, names[i])
		}
	}
	return names, nil
}
