package backup

import (
	"bytes"
	"encoding/json"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/klauspost/compress/gzip"
)

const (
	// offsetsPerBlock is the average length of a block.
	offsetsPerBlock = 128
	// minBlockOffsets is the length from which a block is worth the header of a gzip member.
	minBlockOffsets = 16
)

var blockSeed = maphash.MakeSeed()

// snapshotEncoder compresses the JSON of one snapshot after the other. Most of a large one is group
// offsets, of which few change. So it compresses blocks of offsets as gzip members, which a reader sees
// as one stream, and uses a member again while its block stays the same. The zero value is ready.
type snapshotEncoder struct {
	blocks     map[blockID]block // of the previous snapshot
	compressor *gzip.Writer
	encoded    int // counts the offsets that it could not use again
	size       int // of the previous snapshot
}

type blockID struct {
	topicID string
	first   groupOffset
	leading bool // it begins the list, so it has no comma in front
}

type block struct {
	offsets []groupOffset
	member  []byte
}

// encoding is the state of one call of encode.
type encoding struct {
	*snapshotEncoder
	members []byte
	text    []byte // follows members
	kept    map[blockID]block
	err     error
}

// encode returns a snapshot's JSON as a series of gzip members, and keeps its compressed blocks for the next call.
func (e *snapshotEncoder) encode(s *snapshot) ([]byte, error) {
	out := &encoding{snapshotEncoder: e, kept: map[blockID]block{}}
	out.members = make([]byte, 0, e.size+e.size/16)
	head := *s
	head.Topics = nil
	out.addUnclosed(&head)
	out.add(`,"topics":{`)
	for i, id := range slices.Sorted(maps.Keys(s.Topics)) {
		if i > 0 {
			out.add(",")
		}
		out.addTopic(id, *s.Topics[id])
	}
	out.add("}}")
	out.flush()
	e.blocks = out.kept
	e.size = len(out.members)
	return out.members, out.err
}

func (e *encoding) add(text string) { e.text = append(e.text, text...) }

func (e *encoding) marshal(value any) []byte {
	data, err := json.Marshal(value)
	if err != nil {
		e.err = err
		return []byte("{}")
	}
	return data
}

// addUnclosed appends the JSON of an object without its closing brace, so that more fields can follow after a comma.
// The object must therefore encode at least one field.
func (e *encoding) addUnclosed(object any) {
	data := e.marshal(object)
	e.text = append(e.text, data[:len(data)-1]...)
}

// addTopic appends one entry of the "topics" object. It writes the group offsets in blocks, so that unchanged ones
// can be reused.
func (e *encoding) addTopic(id string, t topic) {
	offsets := t.Offsets
	t.Offsets = nil
	e.text = append(e.text, e.marshal(id)...)
	e.add(":")
	e.addUnclosed(&t)
	if len(offsets) > 0 {
		e.add(`,"offsets":[`)
		for leading := true; len(offsets) > 0; leading = false {
			n := blockLength(offsets)
			e.addBlock(blockID{id, offsets[0], leading}, offsets[:n])
			offsets = offsets[n:]
		}
		e.add("]")
	}
	e.add("}")
}

// blockLength returns how many offsets form the next block. A hash of group and partition decides where a block
// ends, rather than a fixed count, so a new group does not shift the other blocks, and they can be reused.
func blockLength(offsets []groupOffset) int {
	for i := range offsets {
		o := &offsets[i]
		if (maphash.String(blockSeed, o.Name)+uint64(o.Partition))%offsetsPerBlock == 0 {
			return i + 1
		}
	}
	return len(offsets)
}

// addBlock appends offsets as a gzip member, and reuses the previous snapshot's member if they are unchanged. A block
// shorter than minBlockOffsets joins the buffered text instead.
func (e *encoding) addBlock(id blockID, offsets []groupOffset) {
	if len(offsets) < minBlockOffsets {
		e.text = append(e.text, e.blockText(id, offsets)...)
		return
	}
	e.flush()
	previous := e.blocks[id]
	member := previous.member
	if !slices.Equal(previous.offsets, offsets) {
		member = e.compress(e.blockText(id, offsets))
	}
	e.kept[id] = block{offsets, member}
	e.members = append(e.members, member...)
}

func (e *encoding) blockText(id blockID, offsets []groupOffset) []byte {
	e.encoded += len(offsets)
	list := e.marshal(offsets)
	if id.leading {
		return list[1 : len(list)-1]
	}
	list[0] = ','
	return list[:len(list)-1]
}

// flush compresses the buffered text into a gzip member.
func (e *encoding) flush() {
	if len(e.text) > 0 {
		e.members = append(e.members, e.compress(e.text)...)
		e.text = e.text[:0]
	}
}

func (e *snapshotEncoder) compress(text []byte) []byte {
	var member bytes.Buffer
	if e.compressor == nil {
		e.compressor = gzip.NewWriter(&member)
	}
	e.compressor.Reset(&member)
	_, _ = e.compressor.Write(text) // a buffer does not fail
	_ = e.compressor.Close()
	return member.Bytes()
}
