package group

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/input"

	"github.com/twmb/franz-go/pkg/kadm"
)

// resetRow is a row of --from-file. Its Group is "" if the row applies to any group.
type resetRow struct {
	reset
	row input.Row
}

// readFromFile reads the rows of --from-file. For Kafka's scripts, - is the name of a file.
func readFromFile(c *cli.Call) ([]resetRow, error) {
	file := c.Args.Text("from-file")
	if file != "-" || c.Script {
		return readResets(file, input.ReadCSV)
	}
	return readResets("standard input", func(name string, visit func(input.Row) error) error {
		return input.ReadCSVFrom(c.In, name, visit)
	})
}

// readResets reads rows of topic,partition,offset or group,topic,partition,offset.
func readResets(file string, readCSV func(string, func(input.Row) error) error) (rows []resetRow, err error) {
	hasHeader := false
	err = readCSV(file, func(row input.Row) error {
		n := len(row.Fields)
		if n != 3 && n != 4 || slices.Contains(row.Fields, "") {
			return row.Errorf("expected topic,partition,offset or group,topic,partition,offset, found %.80q", strings.Join(row.Fields, ","))
		}
		if rows == nil && strings.EqualFold(row.Fields[n-3], "topic") && strings.EqualFold(row.Fields[n-2], "partition") {
			hasHeader = true
			return checkHeader(row)
		}
		partition, err := row.Int(n-2, "partition", 0, math.MaxInt32)
		if err != nil {
			return err
		}
		r := resetRow{reset{Topic: row.Fields[n-3], Partition: int32(partition)}, row}
		if n == 4 {
			r.Group = row.Fields[0]
		}
		r.Offset, err = row.Int(n-1, "offset", math.MinInt64, math.MaxInt64)
		rows = append(rows, r)
		return err
	})

	// The sentences around the old offsets have quotes and commas, so they can cause any of the errors.
	if malformed, ok := errors.AsType[*input.Error](err); ok && malformed.Line > 0 && !hasHeader {
		malformed.Cause += ". If this is a command's saved standard error, keep only the rows of the old offsets"
	}
	if err == nil && rows == nil {
		err = &input.Error{File: file, Cause: "the file has no rows"}
	}
	return rows, err
}

// checkHeader rejects a header whose last column is no offset. A lag would pass for one, and move the group.
func checkHeader(row input.Row) error {
	last := row.Fields[len(row.Fields)-1]
	switch strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(last)) {
	case "offset", "offsets", "newoffset", "targetoffset", "currentoffset", "committedoffset", "startoffset":
		return nil
	}
	return row.Errorf("the last column is %.80q, expected offset. If it holds the new offsets, rename it", last)
}

// checkResetGroups reports rows for groups that the command line does not select.
// It rejects a file that has no others.
func checkResetGroups(c *cli.Call, rows []resetRow, groups []string) error {
	others := slices.DeleteFunc(slices.Clone(rows), func(r resetRow) bool { return r.Group == "" || slices.Contains(groups, r.Group) })
	if len(others) > 0 && len(others) == len(rows) {
		return rows[0].row.Errorf("no row is for a selected group; this one is for group %q", rows[0].Group)
	}
	reported := map[string]bool{}
	for _, r := range others {
		if len(reported) == 0 && slices.ContainsFunc(rows, func(other resetRow) bool { return other.Group == "" }) {
			return r.row.Errorf("4 fields, but other rows have 3, and %q is not a selected group", r.Group)
		}
		if !reported[r.Group] {
			reported[r.Group] = true
			fmt.Fprintln(c.Err, "Warning:", r.row.Errorf("ignoring the rows of group %q, which is not selected", r.Group))
		}
	}
	return nil
}

// resetsFromFile returns the new offsets that the rows give one group.
func resetsFromFile(c *cli.Call, admin cluster, group string, rows []resetRow) ([]reset, error) {
	var selected []resetRow
	var offsets kadm.Offsets
	for _, r := range rows {
		switch earlier, repeated := offsets.Lookup(r.Topic, r.Partition); {
		case r.Group != "" && r.Group != group:
		case !repeated:
			offsets.AddOffset(r.Topic, r.Partition, r.Offset, -1)
			selected = append(selected, r)
		case earlier.At != r.Offset:
			return nil, r.row.Errorf("%s-%d has offset %d here and %d in an earlier row", r.Topic, r.Partition, r.Offset, earlier.At)
		}
	}
	if len(selected) == 0 {
		return nil, nil
	}

	bounds, err := groups.FetchBounds(c.Context, admin.kafka, offsets.TopicsSet())
	if err != nil {
		return nil, withOfflineAdvice(c, err)
	}

	var resets []reset
	for _, r := range selected {
		change, err := bounds.Clamp(r.Topic, r.Partition, r.Offset)
		if err != nil {
			return nil, r.row.Errorf("%v", err)
		}
		resets = append(resets, asReset(c, group, change))
	}
	return resets, nil
}
