package group

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The keys of a streams group (KIP-1071) by their version. All values are flexible and of version 0.
//
//	17 group string                    epoch int32 | hash of the topics int64 |
//	                                   tag 0: validated topology epoch int32 | tag 1: assignor's configs pairs
//	19 group string | member string    instance string? | rack string? | client id string | host string |
//	                                   rebalance timeout ms int32 | topology epoch int32 | process string |
//	                                   {host string | port uint16}? | tags pairs
//	20 group string                    epoch of the target int32 | tag 0: when it was computed, ms int64
//	21 group string | member string    target tasks
//	22 group string | member string    epoch int32 | previous epoch int32 | state int8 | has tasks | revokes tasks
//	23 group string                    epoch int32 | []{id string | sources []string | expressions []string |
//	                                   changelogs topics | repartition sinks []string | repartition sources topics |
//	                                   copartition groups []{sources []int16 | expressions []int16 | repartition []int16}}
//
//	pairs    []{key string | value string}
//	tasks    for each role: []{subtopology string | partitions []int32}; in 22, tag 0 of an active one: assignment epochs []int32
//	topics   []{name string | partitions int32 | replication factor int16 | configs pairs}
//
// The hash is only compared with an earlier one. Kafka's differs from ours, which costs an
// imported group one epoch.
const (
	streamsGroupKey       = 17
	streamsMemberKey      = 19
	streamsTargetEpochKey = 20
	streamsTargetKey      = 21
	streamsCurrentKey     = 22
	topologyKey           = 23
)

// consumerKeyOf maps a streams group's key to the consumer group's key of the same meaning.
var consumerKeyOf = map[int16]int16{
	streamsGroupKey:       consumerGroupKey,
	streamsMemberKey:      memberKey,
	streamsTargetEpochKey: targetEpochKey,
	streamsTargetKey:      targetKey,
	streamsCurrentKey:     currentKey,
}

func isStreamsKey(version int16) bool {
	return version == streamsGroupKey || version >= streamsMemberKey && version <= topologyKey
}

func (s *streamsGroup) key(version int16, member string) []byte {
	var w wire.Writer
	w.Int16(version)
	w.String(false, s.id)
	if ofMember(consumerKeyOf[version]) {
		w.String(false, member)
	}
	return w.B
}

// memberKeys returns a member's keys in the order in which they are deleted.
func (s *streamsGroup) memberKeys(id string) [][]byte {
	return [][]byte{s.key(streamsCurrentKey, id), s.key(streamsTargetKey, id), s.key(streamsMemberKey, id)}
}

// streamsKeys returns all keys of a streams group in the order in which they are deleted.
func (c *consumerGroup) streamsKeys() (keys [][]byte) {
	s := c.streams
	for _, id := range sortedNames(slices.AppendSeq(slices.Clone(c.order), maps.Keys(c.target))) {
		keys = append(keys, s.memberKeys(id)...)
	}
	return append(keys, s.key(streamsTargetEpochKey, ""), s.key(topologyKey, ""), s.key(streamsGroupKey, ""))
}

func (s *streamsGroup) dropMember(id string, out *coordinator.Effects) {
	for _, key := range s.memberKeys(id) {
		out.Append(key, nil)
	}
}

// newValue returns a writer that has written the version.
func newValue() *wire.Writer { return &wire.Writer{B: make([]byte, 2, 128)} }

// writeTags writes tagged fields, which are numbered from 0. A nil one has its default, and is left out.
func writeTags(w *wire.Writer, fields ...[]byte) {
	present := 0
	for _, field := range fields {
		if field != nil {
			present++
		}
	}
	w.Uvarint(uint32(present))
	for tag, field := range fields {
		if field != nil {
			w.Uvarint(uint32(tag))
			w.Uvarint(uint32(len(field)))
			w.B = append(w.B, field...)
		}
	}
}

// readTags calls read with a reader of each tagged field. A truncated field fails r.
func readTags(r *wire.Reader, read func(tag uint32, field *wire.Reader)) {
	r.EachTag(func(tag uint32, value []byte) {
		field := wire.NewStoredReader(value)
		read(tag, &field)
		if field.Err() != nil {
			r.Fail()
		}
	})
}

func writeArray[T any](w *wire.Writer, elements []T, write func(T)) {
	w.Length(true, len(elements))
	for _, element := range elements {
		write(element)
	}
}

func readArray[T any](r *wire.Reader, read func() T) (elements []T) {
	for n := r.Array(true, 1); n > 0 && r.Err() == nil; n-- {
		elements = append(elements, read())
	}
	return elements
}

func writePair(w *wire.Writer, key, value string) {
	w.String(true, key)
	w.String(true, value)
	w.Tags(true)
}

func writePairs(w *wire.Writer, pairs []keyValue) {
	writeArray(w, pairs, func(p keyValue) { writePair(w, p.key, p.value) })
}

func readPairs(r *wire.Reader) []keyValue {
	pairs := readArray(r, func() keyValue {
		defer r.Tags(true)
		return keyValue{readString(r), readString(r)}
	})
	sortByKey(pairs)
	return pairs
}

func readString(r *wire.Reader) string { return string(r.String(true)) }

func (s *streamsGroup) putEpoch(epoch int32, b basis, out *coordinator.Effects) {
	var validated, configs wire.Writer
	if b.validated != -1 {
		validated.Int32(b.validated)
	}
	writePairs(&configs, b.configs)
	w := newValue()
	w.Int32(epoch)
	w.Int64(b.topicsHash)
	writeTags(w, validated.B, configs.B)
	out.Append(s.key(streamsGroupKey, ""), w.B)
}

func (s *streamsGroup) putMember(m *consumerMember, out *coordinator.Effects) {
	out.Append(s.key(streamsMemberKey, m.id), streamsMemberValue(m))
}

func streamsMemberValue(m *consumerMember) []byte {
	w := newValue()
	w.NullableString(true, m.instance)
	w.NullableString(true, m.rack)
	w.String(true, m.clientID)
	w.String(true, m.host)
	w.Int32(m.rebalanceTimeout)
	w.Int32(m.process.topologyEpoch)
	w.String(true, m.process.id)
	if e := m.process.endpoint; e == nil {
		w.Int8(-1)
	} else {
		w.Int8(1)
		w.String(true, e.Host)
		w.Int16(int16(e.Port))
		w.Tags(true)
	}
	writePairs(w, m.process.tags)
	w.Tags(true)
	return w.B
}

func readStreamsMember(r *wire.Reader, m *consumerMember) {
	m.instance = optional(r.NullableString(true))
	m.rack = optional(r.NullableString(true))
	m.clientID = readString(r)
	m.host = readString(r)
	m.rebalanceTimeout = r.Int32()
	m.process.topologyEpoch = r.Int32()
	m.process.id = readString(r)
	if r.Int8() >= 0 {
		m.process.endpoint = &kmsg.Endpoint{Host: readString(r), Port: uint16(r.Int16())}
		r.Tags(true)
	}
	m.process.tags = readPairs(r)
}

func (s *streamsGroup) putTargetEpoch(epoch int32, computed int64, out *coordinator.Effects) {
	var time wire.Writer
	if computed != 0 {
		time.Int64(computed)
	}
	w := newValue()
	w.Int32(epoch)
	writeTags(w, time.B)
	out.Append(s.key(streamsTargetEpochKey, ""), w.B)
}

func (s *streamsGroup) putTarget(id string, tasks assignment, out *coordinator.Effects) {
	w := newValue()
	s.writeTasks(w, tasks, nil)
	w.Tags(true)
	out.Append(s.key(streamsTargetKey, id), w.B)
}

func (s *streamsGroup) putCurrent(m *consumerMember, out *coordinator.Effects) {
	w := newValue()
	w.Int32(m.epoch)
	w.Int32(m.previous)
	w.Int8(int8(m.state) + 1) // streams groups number the states from 1
	s.writeTasks(w, m.partitions, m)
	s.writeTasks(w, m.revoking, m)
	w.Tags(true)
	out.Append(s.key(streamsCurrentKey, m.id), w.B)
}

// writeTasks writes a target, or with a member, a part of its current assignment.
func (s *streamsGroup) writeTasks(w *wire.Writer, tasks assignment, of *consumerMember) {
	for _, r := range roles {
		writeArray(w, s.names.list(tasks, r), func(ids kmsg.TaskIDs) {
			w.String(true, ids.SubtopologyID)
			writeArray(w, ids.Partitions, w.Int32)
			if of != nil && r == activeRole {
				writeAssignmentEpochs(w, of, s.names.key(r, ids.SubtopologyID), ids.Partitions, true)
			} else {
				w.Tags(true)
			}
		})
	}
}

// readTasks is the reverse of writeTasks.
func (s *streamsGroup) readTasks(r *wire.Reader, of *consumerMember) assignment {
	var b assignmentBuilder
	for _, role := range roles {
		for n := r.Array(true, 3); n > 0 && r.Err() == nil; n-- {
			key := s.names.key(role, readString(r))
			partitions := readArray(r, r.Int32)
			for _, p := range partitions {
				b.add(owned{key, p})
			}
			if of != nil && role == activeRole {
				readAssignmentEpochs(r, of, key, partitions)
			} else {
				r.Tags(true)
			}
		}
	}
	return b.done()
}

func (s *streamsGroup) putTopology(t *topology, out *coordinator.Effects) {
	out.Append(s.key(topologyKey, ""), t.value())
}

func (t *topology) value() []byte { return topologyValue(&t.StreamsGroupHeartbeatRequestTopology) }

func topologyValue(t *kmsg.StreamsGroupHeartbeatRequestTopology) []byte {
	w := newValue()
	name := func(s string) { w.String(true, s) }
	topic := func(info kmsg.TopicInfo) {
		name(info.Topic)
		w.Int32(info.NumPartitions)
		w.Int16(info.ReplicationFactor)
		writeArray(w, info.Configs, func(c kmsg.TopicInfoConfig) { writePair(w, c.Key, c.Value) })
		w.Tags(true)
	}
	w.Int32(t.Epoch)
	writeArray(w, t.Subtopologies, func(sub subtopology) {
		name(sub.SubtopologyID)
		writeArray(w, sub.SourceTopics, name)
		writeArray(w, sub.SourceTopicRegex, name)
		writeArray(w, sub.StateChangelogTopics, topic)
		writeArray(w, sub.RepartitionSinkTopics, name)
		writeArray(w, sub.RepartitionSourceTopics, topic)
		writeArray(w, sub.CopartitionGroups, func(group copartitionGroup) {
			writeArray(w, group.SourceTopics, w.Int16)
			writeArray(w, group.SourceTopicRegex, w.Int16)
			writeArray(w, group.RepartitionSourceTopics, w.Int16)
			w.Tags(true)
		})
		w.Tags(true)
	})
	w.Tags(true)
	return w.B
}

func readTopology(r *wire.Reader) *topology {
	name := func() string { return readString(r) }
	topic := func() kmsg.TopicInfo {
		info := kmsg.TopicInfo{Topic: name(), NumPartitions: r.Int32(), ReplicationFactor: r.Int16()}
		for _, p := range readPairs(r) {
			info.Configs = append(info.Configs, kmsg.TopicInfoConfig{Key: p.key, Value: p.value})
		}
		r.Tags(true)
		return info
	}

	group := func() copartitionGroup {
		defer r.Tags(true)
		return copartitionGroup{
			SourceTopics:            readArray(r, r.Int16),
			SourceTopicRegex:        readArray(r, r.Int16),
			RepartitionSourceTopics: readArray(r, r.Int16),
		}
	}

	sub := func() subtopology {
		defer r.Tags(true)
		return subtopology{
			SubtopologyID:           name(),
			SourceTopics:            readArray(r, name),
			SourceTopicRegex:        readArray(r, name),
			StateChangelogTopics:    readArray(r, topic),
			RepartitionSinkTopics:   readArray(r, name),
			RepartitionSourceTopics: readArray(r, topic),
			CopartitionGroups:       readArray(r, group),
		}
	}

	return newTopology(kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: r.Int32(), Subtopologies: readArray(r, sub)})
}

// streamsValue is a decoded value: what its key's version has.
type streamsValue struct {
	consumerValue
	basis    basis
	topology *topology
}

// decode decodes the value of a streams group's record. version is that of its key. The
// subtopologies that its tasks name are added to s.names. A load logs and skips a record
// that it cannot decode.
func (s *streamsGroup) decode(version int16, b []byte) (*streamsValue, error) {
	reader := wire.NewStoredReader(b)
	r := &reader
	if got := r.Int16(); r.Err() == nil && got != 0 {
		return nil, fmt.Errorf("%w: value version %d of a key of version %d", errForeign, got, version)
	}

	v := new(streamsValue)
	m := &v.member
	switch version {
	case streamsGroupKey:
		v.epoch = r.Int32()
		v.basis = basis{topicsHash: r.Int64(), validated: -1}
		readTags(r, func(tag uint32, field *wire.Reader) {
			isNull := slices.Equal(field.Rest(), []byte{0})
			switch {
			case tag == 0:
				v.basis.validated = field.Int32()
			case tag == 1 && !isNull:
				v.basis.configs = readPairs(field)
			}
		})
	case streamsMemberKey:
		readStreamsMember(r, m)
	case streamsTargetEpochKey:
		v.epoch = r.Int32()
		readTags(r, func(tag uint32, field *wire.Reader) {
			if tag == 0 {
				v.time = field.Int64()
			}
		})
	case streamsTargetKey:
		m.partitions = s.readTasks(r, nil)
	case streamsCurrentKey:
		m.epoch = r.Int32()
		m.previous = r.Int32()
		m.state = memberState(r.Int8() - 1) // streams groups number the states from 1
		m.since = assignmentEpochs{}
		m.partitions = s.readTasks(r, m)
		m.revoking = s.readTasks(r, m)
	case topologyKey:
		v.topology = readTopology(r)
	}

	if r.Err() != nil {
		return nil, fmt.Errorf("%w: truncated value", errForeign)
	}
	return v, nil
}
