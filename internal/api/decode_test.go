package api

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// populate sets every field, with two elements in each array and the given number
// of unknown tagged fields in each structure.
func populate(v reflect.Value, tags int) {
	switch v.Kind() {
	case reflect.Struct:
		if unknown, ok := v.Addr().Interface().(*kmsg.Tags); ok {
			for i := range tags {
				unknown.Set(uint32(100+i), []byte{1})
			}
			return
		}
		for _, field := range v.Fields() {
			populate(field, tags)
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		populate(v.Elem(), tags)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			populate(v.Index(i), tags)
		}
	case reflect.String:
		v.SetString("text")
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(77).Convert(v.Type()))
	}
}

func eachVersion(f func(a *API, r kmsg.Request)) {
	for _, a := range All() {
		for version := a.Min; version <= a.Max; version++ {
			r := kmsg.RequestForKey(a.Key)
			r.SetVersion(version)
			f(a, r)
		}
	}
}

func populated(r kmsg.Request, tags int) []byte {
	full := kmsg.RequestForKey(r.Key())
	populate(reflect.ValueOf(full).Elem(), tags)
	full.SetVersion(r.GetVersion())
	return full.AppendTo(nil)
}

func TestInspectionKnowsEveryRequestsLayout(t *testing.T) {
	eachVersion(func(a *API, r kmsg.Request) {
		for _, body := range [][]byte{r.AppendTo(nil), populated(r, 0), populated(r, 3)} {
			if got, _, err := wire.Inspect(r, body); err != nil || !bytes.Equal(got, body) {
				t.Errorf("%s v%d: inspected body = %x, %v; want it unchanged: %x", a.Name, r.GetVersion(), got, err, body)
			}
			if len(body) == 0 {
				continue
			}
			if _, _, err := wire.Inspect(r, body[:len(body)-1]); !errors.Is(err, wire.ErrMalformed) {
				t.Errorf("%s v%d without its last byte: error = %v, want ErrMalformed", a.Name, r.GetVersion(), err)
			}
		}
		if trimmed, _, err := wire.Inspect(r, populated(r, 100)); err != nil || r.ReadFrom(trimmed) != nil {
			t.Errorf("%s v%d with many tagged fields: %v", a.Name, r.GetVersion(), err)
		}
	})
}

// Each body has a huge count, of elements or of tagged fields, at one position.
func TestDecodingStaysWithinTheAdmittedMemory(t *testing.T) {
	const count = 200_000
	var tags []byte
	for i := range uint64(count) {
		tags = append(binary.AppendUvarint(tags, 100+i), 0)
	}
	eachVersion(func(a *API, r kmsg.Request) {
		if r.GetVersion() != a.Max || a.Expansion == 0 {
			return
		}
		empty := r.AppendTo(nil)
		for at := range empty {
			length := binary.BigEndian.AppendUint32(nil, count)
			if r.IsFlexible() {
				length = binary.AppendUvarint(nil, count)
			}
			body := append(append(bytes.Clone(empty[:at]), length...), tags...)
			q := &Request{Key: a.Key, Version: a.Max, Body: body, Finish: func(*Request) {}}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			ok := q.Decode(kmsg.RequestForKey(a.Key))
			runtime.ReadMemStats(&after)
			if took := int(after.TotalAlloc - before.TotalAlloc); took > a.Expansion*len(body)+decodeSlack {
				t.Errorf("%s with a count at byte %d: %d bytes decoded to %d", a.Name, at, len(body), took)
			}
			if r.IsFlexible() && at == len(empty)-1 && !ok {
				t.Errorf("%s: unknown tagged fields are rejected: %v", a.Name, q.Reason)
			}
		}
	})
}

func TestRepeatedResourcesDoNotMultiplyTheResponse(t *testing.T) {
	b := handlersBroker(t, nil)
	configs := kmsg.NewPtrDescribeConfigsRequest()
	for zeros := range 1000 {
		configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strings.Repeat("0", zeros) + "1"})
	}
	groups := &kmsg.DescribeGroupsRequest{Groups: append(slices.Repeat([]string{"g"}, 1000), "last")}
	offsets := &kmsg.OffsetFetchRequest{Groups: slices.Repeat([]kmsg.OffsetFetchRequestGroup{{Group: "g"}}, 1000)}
	for name, n := range map[string]int{
		"DescribeConfigs": len(call[*kmsg.DescribeConfigsResponse](t, b, 4, configs).Resources),
		"DescribeGroups":  len(call[*kmsg.DescribeGroupsResponse](t, b, 5, groups).Groups) - 1,
		"OffsetFetch":     len(call[*kmsg.OffsetFetchResponse](t, b, 8, offsets).Groups),
	} {
		if n != 1+maxRepeats {
			t.Errorf("%s: results = %d, want %d", name, n, 1+maxRepeats)
		}
	}
}
