package console

import (
	"barnabas/client"
)

// maxPlainLine bounds the memory that each recycled record keeps.
const maxPlainLine = 1024

// plainLine is a recycled record for a short line that is sent as it is. Allocating
// such records would cost more than sending them.
type plainLine struct {
	record client.Record
	value  []byte
	number int64
	done   func(client.Result)
}

// hasPlainLines reports whether each short line becomes a value without any conversion or check.
func (s *sender) hasPlainLines(props map[string]string) bool {
	r := s.reader
	isParsed := r.parseKey || r.parseHeaders || r.hasNull || r.isJSON || r.value != nil
	hasSerializer := props["value.serializer"] != "" || props["serializer.class"] != ""
	hasFields := s.c.Args.Count("key", "key-field", "partition", "header") > 0
	mayGoAlone := s.sync || batchSize(&client.Record{})+maxPlainLine > int(s.aloneAbove.Load())
	return !s.c.Script && !isParsed && !hasSerializer && !hasFields && !mayGoAlone && len(s.to.hasSchema) == 0
}

// sendPlain is sendLine for a line of at most maxPlainLine bytes, if hasPlainLines holds.
func (s *sender) sendPlain(data []byte, number int64) error {
	line, recycled := s.spareLines.Get().(*plainLine)
	if !recycled {
		line = s.newPlainLine()
	}
	line.number = number
	line.value = append(line.value[:0], data...)
	line.record.Value = line.value
	return s.enqueue(&line.record, line.done)
}

func (s *sender) newPlainLine() *plainLine {
	line := &plainLine{record: client.Record{Topic: s.topic}, value: []byte{}} // an empty line is no null
	line.done = func(result client.Result) {
		s.results.add(sendResult{lines: numberRange{line.number, line.number}, err: result.Err})
		if result.Err == nil { // the producer may still hold a record whose outcome is unknown
			s.spareLines.Put(line)
		}
		s.pending.Done()
	}
	return line
}
