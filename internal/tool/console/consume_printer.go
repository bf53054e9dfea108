package console

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/operation/records"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"
)

// printer is the records.Sink of consume.
type printer struct {
	c      *cli.Call
	out    *bufio.Writer
	text   formatter
	table  *records.CSV // set for -o csv
	job    *jobRunner   // takes the records in place of out, or nil
	bar    *cli.Progress
	warned map[string]bool // the sides of which a field did not decode
	count  int64
	most   int64 // 0: no limit
	// withoutSchema counts the values for which the registry failed. Keys do not count,
	// because a binary number often resembles a schema id.
	withoutSchema int
	// needsSchemas is set if such a value ends the query, because a job or a commit cannot be taken back.
	needsSchemas bool
}

func newPrinter(c *cli.Call, props map[string]string) (p *printer, err error) {
	shown := map[string]string{}
	if c.Args.Has("verbose") {
		for _, field := range []string{"partition", "offset", "headers", "key"} {
			shown["print."+field] = "true"
		}
	}
	maps.Copy(shown, props)
	job, err := newJobRunner(c.Args, "verbose")
	if err != nil {
		return nil, err
	}
	if c.DryRun() {
		job = nil
	}

	// Unlike that of other commands, this bar appears with JSON output too. A job would write over it.
	screen := &cli.Call{Err: c.Err, Screen: c.Screen && job == nil}
	p = &printer{c: c, out: bufio.NewWriterSize(c.Out, 1<<16), bar: screen.Progress("records searched", 0), warned: map[string]bool{}}
	p.job = job
	p.needsSchemas = !c.Args.Has("raw") && (job != nil || consumeEffect(c.Args) != cli.Reads)

	most, limited, err := c.Args.Integer("count", 64)
	if err != nil || limited && most < 1 {
		return nil, cmp.Or(err, cli.Usage("-n takes a number of records from 1 on, not %d.", most))
	}
	p.most = most

	if p.table, err = tableOption(c.Args); err != nil {
		return nil, err
	}
	p.text, err = newDefaultFormat(c.Args, shown)
	return p, err
}

// errEnough ends a query that has printed as many records as -n asks for.
var errEnough = errors.New("enough records are printed")

func (p *printer) isFull() bool { return p.most > 0 && p.count >= p.most }

// Record implements records.Sink.
func (p *printer) Record(r records.Record) error {
	if err := p.write(r); err != nil {
		return err
	}
	p.count++
	if p.isFull() {
		return errEnough
	}
	return nil
}

func (p *printer) write(r records.Record) error {
	if p.job != nil && p.c.Context.Err() != nil {
		return p.c.Context.Err()
	}
	if cause := records.RegistryError(r.DecodedValue); cause != nil && p.needsSchemas {
		// Unwrapped: no broker has failed.
		return fmt.Errorf("the command stays at %s, whose schema is unavailable (--raw needs none): %v", describeOffset(r), cause)
	}

	if p.c.Scrolls {
		p.bar.End()
	}
	format := jsonFormat{ExactHeaders: true}
	if !p.c.Args.Has("raw") {
		format.Decoded = decodedSides(r)
		r.Key, format.Key = p.decoded(r, "key", r.DecodedKey, r.Key)
		r.Value, format.Value = p.decoded(r, "value", r.DecodedValue, r.Value)
		if records.RegistryError(r.DecodedValue) != nil {
			p.withoutSchema++
		}
	}
	if p.job != nil {
		return p.job.run(r, r.Key, r.Value)
	}
	if p.table != nil {
		return p.writeRow(r)
	}
	if p.c.JSON {
		return format.write(p.out, r.Record)
	}
	if p.c.Args.Has("verbose") {
		p.out.WriteString(formatTime(r) + "\t")
	}
	return p.text.write(p.out, r.Record)
}

func formatTime(r records.Record) string {
	if !r.HasTimestamp() {
		return "NO_TIMESTAMP"
	}
	return r.Timestamp.UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

func decodedSides(r records.Record) (sides []string) {
	if !bytes.Equal(records.Readable(r.DecodedKey, r.Key), r.Key) {
		sides = append(sides, "key")
	}
	if !bytes.Equal(records.Readable(r.DecodedValue, r.Value), r.Value) {
		sides = append(sides, "value")
	}
	return sides
}

// decoded returns what to print for a key or a value.
func (p *printer) decoded(r records.Record, side string, d schema.Decoded, stored []byte) (text []byte, isJSON bool) {
	warn := func(how string, cause any) {
		if !p.warned[side+how] {
			p.warned[side+how] = true
			const format = "The %s at offset %d of %s-%d is %s, as later ones may be: %v"
			p.Warning(fmt.Sprintf(format, side, r.Offset, r.Topic, r.Partition, how, cause))
		}
	}
	if d.Err != nil {
		warn("left undecoded", d.Err)
	}
	if d.Omitted != "" {
		warn("printed in part", d.Omitted)
	}
	if d.Doubt != "" {
		warn("printed with an uncertain schema", d.Doubt)
	}
	if d.Ambiguous {
		warn("printed as raw bytes", lengthPrefixAdvice(side))
	}
	return records.Readable(d, stored), d.Text != nil && !slices.Contains(schema.Formats, d.Format)
}

// Progress implements records.Sink. It also flushes, so that a long search shows what it has found.
func (p *printer) Progress(read, total int64) {
	if total == 0 {
		p.bar.End()
	}
	_ = p.out.Flush() // the next write repeats the error
	p.bar.Total = total
	p.bar.Show(min(read, total))
}

// Warning implements records.Sink.
func (p *printer) Warning(message string) {
	p.bar.End()
	p.c.Warnf("%s", message)
}

func (p *printer) close() error {
	p.bar.End()
	return p.out.Flush()
}
