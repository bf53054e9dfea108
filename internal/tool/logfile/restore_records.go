package logfile

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/tool/cli"
)

// RestoreRecordsCommand has no counterpart among Kafka's scripts.
func RestoreRecordsCommand() *cli.Command {
	return &cli.Command{
		Name: "restore-records", Short: "Produce the records that a follower truncated and set aside",
		Actions: []cli.Action{{
			Details: "It appends the records of one truncation to a topic, with their keys, values, headers and timestamps, at new offsets. " +
				"It skips aborted transactions and does not change the files. Running it twice appends the records twice.",
			Options: []string{"files", "topic", "partition", "from-offset", "include-open-transactions", "dry-run"},
			Examples: []string{
				"barnabas restore-records --dry-run -f logs/set-aside.orders-0.1700000000000.*",
				"barnabas restore-records --topic orders --profile prod -f logs/set-aside.orders-0.1700000000000.*",
			},
			NoDefaultCluster: true,
		}},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "dry-run", Ours: true, Text: "Verify the files and count the records without producing them. It needs no cluster and no topic."},
			{Name: "files", Aliases: []string{"f"}, Arg: "files", Required: true, Ours: true, Text: "The set-aside files of one truncation, separated by commas or spaces."},
			{Name: "from-offset", Arg: "offset", Ours: true, Text: "Skip records below this original offset, for example to resume after a failure."},
			{Name: "include-open-transactions", Ours: true, Text: "Also restore transactional records that have no commit or abort marker in the files."},
			{Name: "partition", Aliases: []string{"p"}, Arg: "partition", Ours: true, Text: "The partition to append to; by default the one in the file names."},
			{Name: "topic", Arg: "topic", Topic: true, Ours: true, Text: "The topic to append to."},
		},
		Run: runRestoreRecords,
	}
}

// restoreChunkBytes is the most that is produced per request, unless one record is larger.
const restoreChunkBytes = 256 << 10

// restore is one run of restore-records.
type restore struct {
	c       *cli.Call
	files   []layout.SetAsideFile
	from    int64
	markers map[int64][]bool // per producer, in log order: whether each one commits

	writer       *restoreWriter // nil in a dry run
	partition    int32
	pending      []restoredRecord
	pendingBytes int

	restored, aborted, open int64
}

func runRestoreRecords(c *cli.Call) (err error) {
	r := &restore{c: c, markers: map[int64][]bool{}}
	if r.files, err = setAsideFiles(c); err != nil {
		return err
	}
	if r.from, _, err = c.Args.Integer("from-offset", 64); err != nil {
		return err
	}
	r.from = max(r.from, r.files[0].First)

	if !c.Args.Has("dry-run") {
		if err := r.connect(); err != nil {
			return err
		}
		defer r.writer.close()
	}

	if err := r.eachBatch(r.collectMarker); err != nil { // also verifies everything first
		return err
	}

	err = r.eachBatch(r.restoreBatch)
	if err == nil {
		err = r.flush()
	}
	if err != nil {
		if r.writer != nil {
			r.writer.reportStop()
		}
		return err
	}

	defer func() {
		if err != nil && r.writer != nil { // a second run would append the records again
			c.Notef("All %d records were restored. Only the summary could not be written.", r.restored)
		}
	}()
	if c.JSON {
		return c.PrintJSON(map[string]any{"restored": r.restored, "skippedAborted": r.aborted, "skippedOpen": r.open, "dryRun": r.writer == nil})
	}
	verb := "Restored"
	if r.writer == nil {
		verb = "Would restore"
	}
	_, err = fmt.Fprintf(c.Out, "%s %d records; skipped %d of aborted and %d of open transactions.\n", verb, r.restored, r.aborted, r.open)
	return err
}

// setAsideFiles returns the named files in offset order.
func setAsideFiles(c *cli.Call) (files []layout.SetAsideFile, err error) {
	if err := c.Args.Require("files"); err != nil {
		return nil, err
	}
	names, err := c.Args.Files("files")
	if err != nil {
		return nil, err
	}
	for _, name := range append(names, c.Args.Rest...) {
		if _, err := os.Stat(name); err != nil {
			return nil, err
		}
		f, ok := layout.ParseSetAsideName(name)
		if !ok {
			return nil, cli.Usage("%s is not a set-aside file: expected the name set-aside.TOPIC-PARTITION.TIME.FIRST-LAST.records", name)
		}
		files = append(files, f)
	}
	if len(files) == 0 {
		return nil, cli.Usage("--files names no file")
	}
	slices.SortFunc(files, func(a, b layout.SetAsideFile) int { return cmp.Compare(a.First, b.First) })
	for i, f := range files[1:] {
		if prev := files[i]; f.Partition != prev.Partition || !f.Time.Equal(prev.Time) || f.First <= prev.Last {
			return nil, cli.Usage("%s and %s overlap or belong to different truncations: restore one truncation of one broker at a time", prev.Path, f.Path)
		}
	}
	return files, nil
}

func (r *restore) connect() error {
	args := r.c.Args
	if err := args.Require("bootstrap-server", "topic"); err != nil {
		return err
	}
	partition, given, err := args.Integer("partition", 32)
	if err != nil {
		return err
	}
	if r.partition = r.files[0].Partition.Partition; given {
		r.partition = int32(partition)
	}
	props := map[string]string{}
	if file := args.Text("command-config"); file != "" {
		if props, err = cli.ReadProperties(file); err != nil {
			return err
		}
	}
	r.writer = &restoreWriter{c: r.c, props: props, clients: map[kgo.CompressionCodec]*kgo.Client{}, batchRecords: 1, next: r.from}
	_, err = r.writer.client(kgo.SnappyCompression())
	return err
}

// eachBatch calls f for every batch of the files, with its checksum verified.
func (r *restore) eachBatch(f func(record.Batch) error) error {
	for _, file := range r.files {
		if err := r.eachBatchOf(file.Path, f); err != nil {
			return err
		}
	}
	return nil
}

func (r *restore) eachBatchOf(path string, f func(record.Batch) error) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	in := bufio.NewReaderSize(file, 64<<10)
	var buf bytes.Buffer
	for pos := 0; r.c.Context.Err() == nil; pos += buf.Len() {
		head, err := in.Peek(record.MinEntryPrefix)
		if len(head) == 0 && err == io.EOF {
			return nil
		}

		size := 0
		if buf.Reset(); err == nil {
			size, err = record.EntrySize(head)
		}
		if err == nil {
			_, err = io.CopyN(&buf, in, int64(size))
		}
		if err == nil {
			err = record.Batch(buf.Bytes()).Check()
		}
		if err != nil {
			return fmt.Errorf("%s: corrupt or incomplete batch at position %d: %w", path, pos, err)
		}

		if err := f(buf.Bytes()); err != nil {
			return err
		}
	}
	return r.c.Context.Err()
}

func (r *restore) collectMarker(b record.Batch) error {
	if !b.Control() {
		return nil
	}
	commit := false
	err := b.Each(0, func(x *record.Record) error {
		commit = len(x.Key) >= 4 && binary.BigEndian.Uint16(x.Key[2:]) == 1
		return nil
	})
	r.markers[b.ProducerID()] = append(r.markers[b.ProducerID()], commit)
	return err
}

func (r *restore) restoreBatch(b record.Batch) error {
	var skipped *int64
	switch next := r.markers[b.ProducerID()]; {
	case b.Control():
		r.markers[b.ProducerID()] = next[min(1, len(next)):]
		return nil
	case !b.Transactional():
	case len(next) == 0 && !r.c.Args.Has("include-open-transactions"):
		skipped = &r.open
	case len(next) > 0 && !next[0]:
		skipped = &r.aborted
	}
	return b.Each(0, func(x *record.Record) error {
		switch {
		case x.Offset < r.from:
		case skipped != nil:
			*skipped++
		default:
			return r.add(x)
		}
		return nil
	})
}

func (r *restore) add(x *record.Record) error {
	const overhead = 32
	out := &kgo.Record{Partition: r.partition, Key: bytes.Clone(x.Key), Value: bytes.Clone(x.Value)}
	if x.Timestamp >= 0 {
		out.Timestamp = time.UnixMilli(x.Timestamp)
	}
	size := len(x.Key) + len(x.Value)
	for _, h := range x.Headers.All() {
		out.Headers = append(out.Headers, kgo.RecordHeader(h))
		size += len(h.Key) + len(h.Value)
	}
	framed := size + overhead*(1+len(out.Headers))
	if r.pendingBytes+framed > restoreChunkBytes {
		if err := r.flush(); err != nil {
			return err
		}
	}
	r.pending = append(r.pending, restoredRecord{out, x.Offset, size})
	r.pendingBytes += framed
	return nil
}

func (r *restore) flush() error {
	if r.writer != nil {
		if err := r.writer.write(r.pending); err != nil {
			return err
		}
	}
	r.restored += int64(len(r.pending))
	r.pending, r.pendingBytes = nil, 0
	return nil
}
