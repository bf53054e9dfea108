package logfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/tool/cli"
)

// DumpLogCommand is kafka-dump-log (kafka.tools.DumpLogSegments), without the decoders
// for KRaft and tiered storage.
func DumpLogCommand() *cli.Command {
	return &cli.Command{
		Name: "dump-log", Script: "kafka-dump-log", Short: "Print the content of segments and their indexes",
		Actions: []cli.Action{{
			Details: "It prints a line for each batch of a .log file, and for each entry of an .index, .timeindex, .txnindex or " +
				".snapshot file. It needs no broker. \"barnabas check-log\" verifies whole directories.",
			Options: []string{"files", "print-data-log", "deep-iteration", "offsets-decoder", "transaction-log-decoder", "max-bytes", "verify-index-only"},
			Rare: []string{
				"index-sanity-check", "skip-record-metadata", "key-decoder-class", "value-decoder-class", "max-message-size",
				"cluster-metadata-decoder", "remote-log-metadata-decoder", "share-group-state-decoder",
			},
			Examples: []string{"barnabas dump-log --print-data-log -f barnabas-data/logs/orders-0/00000000000000000000.log"},
			Effect:   cli.Reads,
		}},
		Options: []cli.Option{
			{Name: "files", Aliases: []string{"f"}, Arg: "files", Required: true, Text: "The files to read, with commas between them."},
			{Name: "print-data-log", Text: "Print each record with its key and value. Every decoder option implies it."},
			{Name: "deep-iteration", Text: "Print a line for each record, without its key and value."},
			{Name: "skip-record-metadata", Text: "Leave out the offset, timestamp, sizes and header keys of each record."},
			{Name: "offsets-decoder", Text: "Decode the records of __consumer_offsets."},
			{Name: "transaction-log-decoder", Text: "Decode the records of __transaction_state."},
			{Name: "key-decoder-class", Arg: "class", Optional: true, Default: defaultDecoder, Values: decoderNames(),
				Text: "Decode keys as this class of Kafka does. There is no JVM to load a class of your own."},
			{Name: "value-decoder-class", Arg: "class", Optional: true, Default: defaultDecoder, Values: decoderNames(),
				Text: "The same as --key-decoder-class, for values."},
			{Name: "max-bytes", Arg: "bytes", Default: "2147483647", Text: "Stop after this much of each .log file."},
			{Name: "max-message-size", Arg: "bytes", Default: "5242880", Text: "It has no effect: batches of any size are read."},
			{Name: "verify-index-only", Text: "Compare an index with its segment, and print only the mismatches."},
			{Name: "index-sanity-check", Text: "Check only the size of an index and the order of its first and last timestamps."},
			{Name: "cluster-metadata-decoder", Text: "It is rejected. Read the logs of KRaft controllers with Kafka's own kafka-dump-log.sh."},
			{Name: "remote-log-metadata-decoder", Text: "It is rejected. Read __remote_log_metadata with Kafka's own kafka-dump-log.sh."},
			{Name: "share-group-state-decoder", Text: "It is rejected. Read __share_group_state with Kafka's own kafka-dump-log.sh."},
		},
		Run: runDumpLog,
	}
}

// dump is one run of dump-log. Mismatches are reported at the end, on standard error.
type dump struct {
	c             *cli.Call
	deep, data    bool
	decode        decoder
	metadata      bool
	verify        bool // read indexes, but do not print them
	sanity        bool // look only at an index's size and ends
	maxBytes      int64
	notInOrder    map[string][][2]int64
	mismatches    map[string][][2]int64
	times         map[string]*timeErrors
	order         []string
	lastOfRecords int64
	name          string   // of the file
	records       []fields // of a batch, for its document
	bar           *cli.Progress
	done          int64 // bytes of segments that were read
}

// runDumpLog dumps the files of --files in order, and then reports the inconsistencies that it
// found. A decoder option implies --print-data-log, which implies --deep-iteration.
// --max-message-size is validated but has no effect.
func runDumpLog(c *cli.Call) error {
	if err := c.Args.Require("files"); err != nil {
		return err
	}

	d := &dump{c: c, data: c.Args.Has("print-data-log"), metadata: !c.Args.Has("skip-record-metadata"), verify: c.Args.Has("verify-index-only"), sanity: c.Args.Has("index-sanity-check"),
		maxBytes: 1<<31 - 1, notInOrder: map[string][][2]int64{}, mismatches: map[string][][2]int64{}, times: map[string]*timeErrors{}}
	var err error
	if d.decode, err = newDecoder(c.Args); err != nil {
		return err
	}
	d.data = d.data || c.Args.Count("offsets-decoder", "transaction-log-decoder", "key-decoder-class", "value-decoder-class") > 0
	d.deep = d.data || c.Args.Has("deep-iteration")

	if v := c.Args.Text("max-bytes"); v != "" {
		n, err := strconv.ParseInt(v, 10, 32)
		if err != nil || n < 0 {
			return cli.Usage("--max-bytes takes a number from 0 to 2147483647, not %q.", v)
		}
		d.maxBytes = n
	}
	if v := c.Args.Text("max-message-size"); v != "" {
		if _, err := strconv.ParseInt(v, 10, 32); err != nil {
			return cli.Usage("--max-message-size takes a number of bytes, not %q.", v)
		}
	}

	files, err := c.Args.Files("files")
	if err != nil {
		return err
	}
	if len(c.Args.Rest) > 0 {
		fmt.Fprintln(c.Err, "Not read, since there is no comma before it:", strings.Join(c.Args.Rest, " "))
	}

	d.bar = c.Progress("bytes read", d.toRead(files))
	defer d.bar.End()
	for _, name := range files {
		d.name = name
		d.say("Dumping " + name)
		if err := d.file(name); err != nil {
			return err
		}
	}
	d.bar.End()
	return d.report()
}

// toRead returns the number of segment bytes to read. It is 0, which disables the
// progress bar, if the output goes to the terminal.
func (d *dump) toRead(files []string) (sum int64) {
	if d.c.Scrolls {
		return 0
	}
	for _, name := range files {
		if info, err := os.Stat(name); err == nil && filepath.Ext(name) == ".log" {
			sum += min(info.Size(), d.maxBytes)
		}
	}
	return sum
}

// report prints the mismatches.
func (d *dump) report() error {
	if d.c.JSON {
		return d.documents()
	}

	none := &timeErrors{}
	of := func(name string) *timeErrors {
		if t := d.times[name]; t != nil {
			return t
		}
		return none
	}

	// Kafka's script reports by kind, the latest finding first.
	for _, kind := range []struct {
		what, line string
		pairs      func(name string) [][2]int64
	}{
		{"Mismatches in :%s", "  Index offset: %d, log offset: %d", func(name string) [][2]int64 { return backwards(d.mismatches[name]) }},
		{"Found timestamp mismatch in :%s", "  Index timestamp: %d, log timestamp: %d", func(name string) [][2]int64 { return of(name).mismatches }},
		{"Found out of order timestamp in :%s", "  Index timestamp: %d, Previously indexed timestamp: %d", func(name string) [][2]int64 { return of(name).notInOrder }},
		{"The following indexed offsets are not found in the log.", "Indexed offset: %d, found log offset: %d", func(name string) [][2]int64 { return of(name).notFound }},
		{"Non-consecutive offsets in %s", "  %d is followed by %d", func(name string) [][2]int64 { return backwards(d.notInOrder[name]) }},
	} {
		for _, name := range d.order {
			full, err := filepath.Abs(name)
			if err != nil {
				return err
			}
			for i, p := range kind.pairs(name) {
				if i == 0 {
					fmt.Fprintln(d.c.Err, strings.Replace(kind.what, "%s", full, 1))
				}
				fmt.Fprintf(d.c.Err, kind.line+"\n", p[0], p[1])
			}
		}
	}
	return nil
}

func backwards(pairs [][2]int64) [][2]int64 {
	pairs = slices.Clone(pairs)
	slices.Reverse(pairs)
	return pairs
}

// documents is the report in JSON.
func (d *dump) documents() error {
	for _, name := range d.order {
		times := d.times[name]
		if len(d.mismatches[name])+len(d.notInOrder[name]) == 0 && times == nil {
			continue
		}
		document := map[string]any{"file": name, "mismatches": append([][2]int64{}, d.mismatches[name]...), "nonConsecutiveOffsets": append([][2]int64{}, d.notInOrder[name]...)}
		if times != nil {
			document["timestampMismatches"] = append([][2]int64{}, times.mismatches...)
			document["timestampsOutOfOrder"] = append([][2]int64{}, times.notInOrder...)
			document["offsetsNotFound"] = append([][2]int64{}, times.notFound...)
		}
		if err := d.c.PrintJSON(document); err != nil {
			return err
		}
	}
	return nil
}

// file dumps one file in the format that its extension indicates, and skips an unknown one with a
// warning. A file of set-aside records is dumped as a segment. A segment and its offset and time
// indexes take their base offset from the file's name.
func (d *dump) file(name string) error {
	d.order = append(d.order, name)
	if f, ok := layout.ParseSetAsideName(name); ok {
		return d.log(name, f.First)
	}

	kind := filepath.Ext(name)
	base, err := strconv.ParseInt(strings.SplitN(filepath.Base(name), ".", 2)[0], 10, 64)
	if err != nil && (kind == ".log" || kind == ".index" || kind == ".timeindex") {
		return fmt.Errorf("%s: a segment's files are named by its base offset, like 00000000000000000000%s: give a copy such a name", name, kind)
	}
	if missing := d.explainUnwrittenIndex(name); missing {
		return nil
	}

	// An entry has 8 bytes in an offset index, 12 in a time index and 34 in a transaction index.
	switch kind {
	case ".log":
		return d.log(name, base)
	case ".index":
		if info, err := os.Stat(name); err == nil && info.Size() < 8 {
			d.say(name + " is empty.")
			return nil
		}
		if d.sanity {
			return d.sane(name, 8)
		}
		return d.index(name, base)
	case ".timeindex":
		if d.sanity {
			return d.sane(name, 12)
		}
		return d.timeIndex(name, base)
	case ".txnindex":
		return d.entries(name, 34, func(e []byte) bool {
			at := func(i int) int64 { return int64(binary.BigEndian.Uint64(e[i:])) }
			d.line("", fields{{"version", binary.BigEndian.Uint16(e)}, {"producerId", at(2)}, {"firstOffset", at(10)}, {"lastOffset", at(18)}, {"lastStableOffset", at(26)}})
			return true
		})
	case ".snapshot":
		return d.snapshot(name)
	}
	d.warn("%s is skipped: its extension is not that of a segment, an index or a snapshot.", name)
	return nil
}

// entries calls f for the entries of an index file until it returns false.
func (d *dump) entries(name string, width int, f func([]byte) bool) error {
	data, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	for ; len(data) >= width && f(data[:width]); data = data[width:] {
	}
	return nil
}

func (d *dump) index(name string, base int64) error {
	log, err := os.Open(strings.TrimSuffix(name, ".index") + ".log")
	if err != nil {
		return err
	}
	defer log.Close()
	first := true
	err = d.entries(name, 8, func(e []byte) bool {
		offset, pos := base+int64(binary.BigEndian.Uint32(e)), int64(binary.BigEndian.Uint32(e[4:]))
		if offset == base && !first {
			return false // zeros that a crash left
		}
		first = false
		head := make([]byte, record.BatchHeaderSize)
		n, _ := log.ReadAt(head, pos)
		if size, err := entrySize(head[:n]); err != nil || size == 0 {
			d.mismatches[name] = append(d.mismatches[name], [2]int64{offset, -1})
		} else if last := record.Batch(head).LastOffset(); last != offset {
			d.mismatches[name] = append(d.mismatches[name], [2]int64{offset, last})
		}
		if !d.verify {
			d.line("", fields{{"offset", offset}, {"position", pos}})
		}
		return true
	})
	return err
}

// sane runs the broker's startup check of an index: its size, and that the last
// timestamp is not before the first.
func (d *dump) sane(name string, width int) error {
	data, err := os.ReadFile(name)
	switch n := len(data); {
	case err != nil:
		return err
	case n%width != 0:
		return cli.Errorf("%s is corrupt: its %d bytes are not a whole number of entries of %d bytes.", name, n, width)
	case n > 0 && width == 12 && bytes.Compare(data[n-width:n-4], data[:width-4]) < 0:
		return cli.Errorf("%s is corrupt: its last timestamp is before its first.", name)
	}
	if d.c.JSON {
		d.line("", fields{{"sane", true}})
	}
	d.say(name + " passed sanity check.")
	return nil
}

func (d *dump) snapshot(name string) error {
	data, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if fault := snapshotFault(data); fault != "" {
		d.fault(fault)
		return nil
	}
	for e := data[10:]; len(e) >= 46; e = e[46:] {
		u64 := func(i int) int64 { return int64(binary.BigEndian.Uint64(e[i:])) }
		u32 := func(i int) int32 { return int32(binary.BigEndian.Uint32(e[i:])) }
		f := fields{{"producerId", u64(0)}, {"producerEpoch", int16(binary.BigEndian.Uint16(e[8:]))}, {"coordinatorEpoch", u32(34)},
			{"currentTxnFirstOffset", optional{u64(38), u64(38) >= 0}}, {"lastTimestamp", u64(26)}}
		if u64(14) < 0 {
			d.line("", f, " ")
			continue
		}
		first := u32(10) - u32(22)
		if first < 0 {
			first = int32(int64(u32(10)) - int64(u32(22)) + 1<<31)
		}
		d.line("", append(f, fields{{"firstSequence", first}, {"lastSequence", u32(10)}, {"lastOffset", u64(14)}, {"offsetDelta", u32(22)}, {"timestamp", u64(26)}}...))
	}
	return nil
}

// log dumps the batches of a segment, up to the first whose size is invalid or extends past the
// end. It reports the remaining bytes as invalid, except with --max-bytes, because that limit can
// cut a valid batch in two.
func (d *dump) log(name string, base int64) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}

	if !d.c.JSON {
		fmt.Fprintf(d.c.Out, "Log starting offset: %d\n", base)
	}

	d.lastOfRecords = -1
	size := min(info.Size(), d.maxBytes)
	pos := int64(0)
	head := make([]byte, record.BatchHeaderSize)
	for pos < size && d.c.Context.Err() == nil {
		n, err := f.ReadAt(head, pos)
		if err != nil && err != io.EOF {
			return err
		}
		entry, err := entrySize(head[:n])
		if err != nil || entry == 0 || pos+int64(entry) > size {
			break
		}

		b := make(record.Batch, entry)
		if _, err := f.ReadAt(b, pos); err != nil {
			return err
		}
		d.batch(name, b, pos)
		pos += int64(entry)
		d.done += int64(entry)
		d.bar.Show(min(d.done, d.bar.Total))
	}

	switch whole := d.maxBytes == 1<<31-1; {
	case pos == size || !whole:
	case d.c.JSON:
		d.line("", fields{{"invalidBytes", size - pos}})
	default:
		fmt.Fprintf(d.c.Out, "Found %d invalid bytes at the end of %s\n", size-pos, filepath.Base(name))
	}
	return d.c.Context.Err()
}

// entrySize is record.EntrySize as in Kafka's script: an unknown magic counts as a
// corrupt byte in the newest format.
func entrySize(head []byte) (int, error) {
	if len(head) > 16 && head[16] > 2 {
		head = slices.Clone(head)
		head[16] = 2
	}
	return record.EntrySize(head)
}

func (d *dump) batch(name string, b record.Batch, pos int64) {
	var f fields
	if b.Magic() >= 2 {
		horizon, ok := b.DeleteHorizon()
		f = fields{{"baseOffset", b.BaseOffset()}, {"lastOffset", b.LastOffset()}, {"count", b.Count()}, {"baseSequence", b.BaseSequence()}, {"lastSequence", b.LastSequence()},
			{"producerId", b.ProducerID()}, {"producerEpoch", b.ProducerEpoch()}, {"partitionLeaderEpoch", b.LeaderEpoch()}, {"isTransactional", b.Transactional()},
			{"isControl", b.Control()}, {"deleteHorizonMs", optional{horizon, ok}}}
	} else {
		f = fields{{"offset", b.LastOffset()}}
	}
	f = append(f, fields{{"position", pos}, {b.TimestampType().String(), b.MaxTimestamp()}, {"size", len(b)}, {"magic", b.Magic()}, {"compresscodec", b.Codec().String()},
		{"crc", b.CRC()}, {"isvalid", b.Check() == nil}}...)
	d.records = nil
	if !d.c.JSON {
		d.line("", f)
	}
	if d.deep {
		if err := b.Each(0, func(r *record.Record) error { return d.record(name, b, r) }); err != nil {
			d.warn("%s: the records of the batch at position %d can't be read: %v", name, pos, err)
		}
	}
	if d.c.JSON {
		if d.deep {
			f = append(f, field{"records", append([]fields{}, d.records...)})
		}
		d.line("", f)
	}
}

func (d *dump) record(name string, b record.Batch, r *record.Record) error {
	if d.lastOfRecords >= 0 && r.Offset != d.lastOfRecords+1 {
		d.notInOrder[name] = append(d.notInOrder[name], [2]int64{d.lastOfRecords, r.Offset})
	}
	d.lastOfRecords = r.Offset

	var f fields
	if d.metadata {
		f = d.recordFields(b, r)
	}
	var key, value *string
	var err error
	if d.data && !b.Control() {
		key, value, err = d.decode(r)
	}

	prefix := "| "
	if key != nil {
		f = append(f, field{"key", *key})
	} else if !d.metadata {
		prefix = " "
	}
	if value != nil {
		f = append(f, field{"payload", *value})
	}

	switch {
	case d.c.JSON:
		d.records = append(d.records, f)
	case len(f) == 0:
		fmt.Fprintln(d.c.Out)
	default:
		d.line(prefix, f)
	}
	return err
}

func (d *dump) recordFields(b record.Batch, r *record.Record) fields {
	length := func(p []byte) int {
		if p == nil {
			return -1
		}
		return len(p)
	}
	f := fields{{"offset", r.Offset}, {b.TimestampType().String(), r.Timestamp}, {"keySize", length(r.Key)}, {"valueSize", length(r.Value)}}
	if b.Magic() >= 2 {
		keys := names{}
		for _, h := range r.Headers.All() {
			keys = append(keys, h.Key)
		}
		f = append(f, fields{{"sequence", r.Sequence}, {"headerKeys", keys}}...)
	} else {
		crc := b.CRC()
		if b.Compressed() { // the inner message's
			if m, err := record.BuildMessageSet(b.Magic(), record.None, record.Message{Timestamp: r.Timestamp, Key: r.Key, Value: r.Value}); err == nil {
				crc = record.Batch(m).CRC()
			}
		}
		f = append(f, fields{{"isValid", true}, {"crc", braced(crc)}}...)
	}
	if b.Control() && len(r.Key) >= 4 {
		f = append(f, marker(r)...)
	}
	return f
}

func marker(r *record.Record) fields {
	kind := binary.BigEndian.Uint16(r.Key[2:])
	if kind > 1 || len(r.Value) < 6 {
		return fields{{"controlType", fmt.Sprintf("UNKNOWN(%d)", kind)}}
	}
	return fields{{"endTxnMarker", [...]string{"ABORT", "COMMIT"}[kind]}, {"coordinatorEpoch", int32(binary.BigEndian.Uint32(r.Value[2:]))}}
}
