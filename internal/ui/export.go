package ui

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/schema"
)

// getExport returns the lines for a shell that print all records of a search, from all of its pages.
// It takes the query of getRecords.
func getExport(r *request) (any, error) {
	t, err := r.selectedPartitions()
	if err != nil {
		return nil, err
	}
	filter, err := r.filterArguments(*t.Topic)
	if err != nil {
		return nil, err
	}
	positions, err := r.positionArguments(t)
	if err != nil {
		return nil, err
	}

	lines := []string{}
	for _, position := range positions {
		arguments := slices.Concat([]string{"consume"}, option("topic", *t.Topic), position, filter, []string{"--raw", "-o", "json"})
		lines = append(lines, r.commandLine(arguments...))
	}
	return lines, nil
}

// option returns the arguments for an option, in a form in which its value cannot pass for another option.
func option(name, value string) []string {
	if strings.HasPrefix(value, "-") {
		return []string{"--" + name + "=" + value}
	}
	return []string{"--" + name, value}
}

// positionArguments returns the partitions and the start of the search, for each command that it takes.
func (r *request) positionArguments(t topicMetadata) (commands [][]string, err error) {
	at, err := r.integer("at")
	if err != nil {
		return nil, err
	}
	var partition []string
	if r.query.Get("partition") != "" {
		partition = option("partition", strconv.Itoa(int(t.Partitions[0].Partition)))
	}

	switch from := r.query.Get("from"); {
	case from == "" || from == "newest" || from == "oldest":
		return [][]string{partition}, nil
	case from == "time" && at >= 0:
		return [][]string{append(partition, "--since", time.UnixMilli(at).UTC().Format(time.RFC3339Nano))}, nil
	case from != "offset" || at < 0:
		return nil, errNoStart
	}

	// --offset takes one partition, and fails beyond its end.
	ends := r.offsets(latest, t)
	for _, p := range t.Partitions {
		if end := lookup(ends, partitionID{*t.Topic, p.Partition}); end == unknown || at < end {
			commands = append(commands, []string{"--partition", strconv.Itoa(int(p.Partition)), "--offset", fmt.Sprintf("%d-", at)})
		}
	}
	return commands, nil
}

// filterArguments returns the filter of the search. It applies to decoded records, so the command
// must decode them as the UI does.
func (r *request) filterArguments(topic string) (arguments []string, err error) {
	filter := r.filterText()
	if filter == "" {
		return nil, nil
	}
	arguments = option("where", filter)
	if r.query.Get("case") != "" {
		arguments = append(arguments, "--match-case")
	}

	for _, side := range []string{"key", "value"} {
		if format := r.query.Get(side + "s"); format != "" {
			arguments = append(arguments, "--property", side+".format="+format)
			continue
		}
		file, err := r.schemaFile(topic, side)
		if err != nil {
			return nil, err
		}
		if file != "" {
			arguments = append(arguments, "--property", side+".schema.file="+absolute(file))
		}
	}

	// The URL may hold the UI's password.
	if urls := r.server.options.SchemaRegistry; urls != "" {
		arguments = append(arguments, "--property", schema.URLProperty+"="+urlUserInfo.ReplaceAllString(urls, "//"))
	}
	return arguments, nil
}
