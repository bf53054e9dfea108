package kraft

import (
	"errors"
	"fmt"

	"barnabas/internal/protocol/wire"
)

// errUnknown wraps what only a newer Kafka, or another vendor's, writes.
var errUnknown = errors.New("only Apache Kafka 3.3 to 4.4 can be imported")

// The types of metadata records.
const (
	registerBroker       = 0
	unregisterBroker     = 1
	topicRecord          = 2
	partitionRecord      = 3
	configRecord         = 4
	partitionChange      = 5
	fenceBroker          = 7
	unfenceBroker        = 8
	removeTopic          = 9
	tokenRecord          = 10
	scramRecord          = 11
	featureLevel         = 12
	clientQuota          = 14
	producerIDs          = 15
	brokerChange         = 17
	aclRecord            = 18
	removeACL            = 19
	noOp                 = 20
	migrationState       = 21
	removeSCRAM          = 22
	beginTransaction     = 23
	endTransaction       = 24
	abortTransaction     = 25
	removeToken          = 26
	registerController   = 27
	clearELR             = 28
	unregisterController = 29
)

// newestVersions has the types with a version above 0 in Kafka 4.4.
var newestVersions = map[uint32]uint32{registerBroker: 4, partitionRecord: 2, partitionChange: 2, brokerChange: 3}

// message is a cursor over a flexible message. A metadata record's value is
//
//	frame version uvarint (1) | type uvarint | version uvarint | message
type message struct {
	wire.Reader
	kind, version uint32
}

func openMessage(value []byte) (*message, error) {
	m := &message{Reader: wire.NewReader(value)}
	frame := m.Uvarint()
	m.kind, m.version = m.Uvarint(), m.Uvarint()
	if m.Err() == nil && (frame != 1 || m.version > newestVersions[m.kind]) {
		return nil, m.unknown()
	}
	return m, m.Err()
}

func (m *message) unknown() error {
	return fmt.Errorf("type %d, version %d is unknown; %w", m.kind, m.version, errUnknown)
}

func (m *message) text() string { return string(m.String(true)) }

// brokers reads an array of broker ids into a list, which null leaves unchanged.
func (m *message) brokers(list *[]int32) {
	n := m.NullableArray(true, 4)
	if n < 0 {
		return
	}
	*list = nil
	for range n {
		*list = append(*list, m.Int32())
	}
}

// eachStruct calls read for the fields of each element of an array.
func (m *message) eachStruct(read func()) {
	for n := m.Array(true, 1); n > 0 && m.Err() == nil; n-- {
		read()
		m.Tags(true)
	}
}

// eachTagged calls read for each tagged field.
func (m *message) eachTagged(read func(tag uint32, field *message)) {
	m.EachTag(func(tag uint32, value []byte) {
		field := &message{Reader: wire.NewReader(value)}
		if read(tag, field); field.Err() != nil {
			m.Fail()
		}
	})
}
