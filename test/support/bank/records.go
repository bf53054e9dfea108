package bank

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strconv"
)

// accounts is the number of accounts in each branch.
const accounts = 5

// message is a record of any of the topics.
type message struct {
	offset     int64
	key, value []byte
}

// transfer moves money between two accounts of a branch.
type transfer struct {
	id       int64
	from, to int64
	amount   int64
	revision int64 // of the schema that it was written with; 0 without a registry
	schemaID int32 // what the registry called that schema
	offset   int64
}

// schemaText returns a revision of the transfers' Avro schema. The revisions differ in the name
// of a field that takes no bytes.
func schemaText(revision int64) string {
	const format = `{"type":"record","name":"Transfer","fields":[` +
		`{"name":"id","type":"long"},{"name":"from","type":"long"},{"name":"to","type":"long"},` +
		`{"name":"amount","type":"long"},{"name":"revision","type":"long"},` +
		`{"name":%q,"type":"null","default":null}]}`
	return fmt.Sprintf(format, revisionField(revision))
}

func revisionField(revision int64) string { return fmt.Sprintf("revision_%d_", revision) }

// schemaHeaderSize is that of a zero byte and the schema id.
const schemaHeaderSize = 5

func (t transfer) encode() message {
	value := binary.BigEndian.AppendUint32([]byte{0}, uint32(t.schemaID))
	for _, field := range []int64{t.id, t.from, t.to, t.amount, t.revision} {
		value = binary.AppendVarint(value, field) // Avro's encoding of a long
	}
	return message{key: strconv.AppendInt(nil, t.id, 10), value: value}
}

func decodeTransfers(messages []message) ([]transfer, error) {
	var transfers []transfer
	for _, m := range messages {
		if len(m.value) < schemaHeaderSize {
			return nil, fmt.Errorf("offset %d holds no transfer: %q", m.offset, m.value)
		}
		t := transfer{offset: m.offset, schemaID: int32(binary.BigEndian.Uint32(m.value[1:]))}
		rest := m.value[schemaHeaderSize:]
		for _, field := range []*int64{&t.id, &t.from, &t.to, &t.amount, &t.revision} {
			value, size := binary.Varint(rest)
			if size <= 0 {
				return nil, fmt.Errorf("offset %d holds no transfer: %q", m.offset, m.value)
			}
			*field = value
			rest = rest[size:]
		}
		transfers = append(transfers, t)
	}
	return transfers, nil
}

// entry is the debit or the credit of a transfer.
type entry struct {
	Transfer    int64
	Credit      bool
	Transaction int64
}

// balance is the state of an account.
type balance struct {
	Account     int64
	Amount      int64
	Transaction int64
}

// note is a receipt or a review.
type note struct {
	Transfer int64
}

// statementLine is one record of a sink's transaction.
type statementLine struct {
	Transaction int64
	Line        int
}

// jsonRecord is the value of any record but a transfer.
type jsonRecord interface {
	entry | balance | note | statementLine
}

func encodeJSON[T jsonRecord](key int64, v T) message {
	value, _ := json.Marshal(v) // numbers and booleans cannot fail
	return message{key: strconv.AppendInt(nil, key, 10), value: value}
}

func decodeJSON[T jsonRecord](messages []message) ([]T, error) {
	values := make([]T, len(messages))
	for i, m := range messages {
		if err := json.Unmarshal(m.value, &values[i]); err != nil {
			return nil, fmt.Errorf("offset %d: %w", m.offset, err)
		}
	}
	return values, nil
}

func notesFor(transfers []transfer) []message {
	var notes []message
	for _, t := range transfers {
		notes = append(notes, encodeJSON(t.id, note{Transfer: t.id}))
	}
	return notes
}
