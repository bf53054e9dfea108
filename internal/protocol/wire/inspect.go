package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxTags is the number of tagged fields that Inspect keeps in each structure,
	// far more than any peer defines.
	maxTags = 64
	// kmsg keeps a structure's unknown tagged fields in a map.
	tagMapBytes, tagBytes = 320, 96
	stringHeaderBytes     = 16
)

// Inspect walks a request body without decoding it, and estimates the bytes that
// decoding it into r would allocate. It returns the body to decode, which is a
// copy if excess tagged fields were dropped. The error is ErrMalformed or ErrLongString.
func Inspect(r kmsg.Request, body []byte) (trimmed []byte, decodedSize int, err error) {
	in := inspector{r: NewReader(body), body: body, flexible: r.IsFlexible()}
	in.walk(layoutOf(r.Key(), r.GetVersion()))
	if in.r.Err() != nil {
		return nil, 0, in.r.Err()
	}
	if in.copied > 0 {
		body = append(in.out, body[in.copied:]...)
	}
	return body, in.size, nil
}

type inspector struct {
	r        Reader
	flexible bool
	size     int
	body     []byte
	out      []byte // replaces body[:copied]
	copied   int
}

func (in *inspector) position() int { return len(in.body) - len(in.r.Rest()) }

func (in *inspector) walk(f *field) {
	switch f.kind {
	case fixedField:
		in.r.Take(f.size)
	case stringField:
		if s := in.r.NullableString(in.flexible); len(s) > 0 {
			in.size += len(s) + stringHeaderBytes
		}
	case bytesField:
		in.r.NullableBytes(in.flexible) // kmsg aliases the body
	case arrayField:
		for n := in.r.NullableArray(in.flexible, 1); n > 0 && in.r.Err() == nil; n-- {
			in.size += f.size
			in.walk(&f.fields[0])
		}
	case nullableField:
		if in.r.Int8() != -1 {
			in.walk(&f.fields[0])
		}
	case structField:
		for i := range f.fields {
			in.walk(&f.fields[i])
		}
		if in.flexible {
			in.tags()
		}
	}
}

func (in *inspector) tags() {
	start, count := in.position(), in.r
	n, end := 0, 0
	count.Uvarint()
	first := len(in.body) - len(count.Rest())
	in.r.EachTag(func(uint32, []byte) {
		if n++; n == maxTags {
			end = in.position()
		}
	})
	if n > 0 {
		in.size += tagMapBytes + tagBytes*min(n-1, maxTags)
	}
	if n > maxTags && in.r.Err() == nil {
		in.out = binary.AppendUvarint(append(in.out, in.body[in.copied:start]...), maxTags)
		in.out, in.copied = append(in.out, in.body[first:end]...), in.position()
	}
}
