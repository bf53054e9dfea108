package client

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"testing"
)

// idleProducer returns a producer that has no broker.
func idleProducer(t *testing.T, opts ...ProducerOption) *Producer {
	t.Helper()
	p, err := NewProducer(append(opts, Brokers("127.0.0.1:1"))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close(context.Background()) })
	return p
}

const javaSerializers = "org.apache.kafka.common.serialization."

func TestSerializersWriteTheFormatOfTheirClass(t *testing.T) {
	for _, c := range []struct {
		class string
		value any
		want  string
	}{
		{"kafka.serializer.DefaultEncoder", "ü", "c3bc"},
		{"kafka.serializer.StringEncoder", []byte{0xff}, "ff"},
		{javaSerializers + "ByteArraySerializer", []byte{0xff}, "ff"},
		{javaSerializers + "StringSerializer", "ü", "c3bc"},
		{javaSerializers + "StringSerializer", "", ""},
		{javaSerializers + "ShortSerializer", int16(-2), "fffe"},
		{javaSerializers + "IntegerSerializer", int32(-2), "fffffffe"},
		{javaSerializers + "LongSerializer", int64(-2), "fffffffffffffffe"},
		{javaSerializers + "LongSerializer", 1, "0000000000000001"},
		{javaSerializers + "FloatSerializer", float32(1.5), "3fc00000"},
		{javaSerializers + "DoubleSerializer", 1.5, "3ff8000000000000"},
		{javaSerializers + "BooleanSerializer", true, "01"},
		{javaSerializers + "BooleanSerializer", false, "00"},
	} {
		for name, s := range map[string]Serializer{c.class: SerializerNames()[c.class], "ByType": ByType} {
			got, err := s.Serialize("t", c.value)
			if err != nil || got == nil || hex.EncodeToString(got) != c.want {
				t.Errorf("%s: serialized %#v = %x, %v; want %s", name, c.value, got, err, c.want)
			}
			if _, err := s.Serialize("t", struct{}{}); !errors.Is(err, ErrSerialize) {
				t.Errorf("%s: serializing a struct: error = %v, want ErrSerialize", name, err)
			}
		}
	}
	for _, class := range []string{"kafka.serializer.NullEncoder", javaSerializers + "VoidSerializer"} {
		if got, err := SerializerNames()[class].Serialize("t", "a"); got != nil || err != nil {
			t.Errorf("%s: serialized value = %#v, %v; want nil", class, got, err)
		}
	}
	if _, err := Integers.Serialize("t", math.MaxInt32+1); !errors.Is(err, ErrSerialize) {
		t.Errorf("an int beyond 4 bytes: %v", err)
	}
}

func TestACustomSerializerSeesNoNilAndKeepsItsError(t *testing.T) {
	errCalled := errors.New("called")
	failing := SerializerFunc(func(string, any) ([]byte, error) { return nil, errCalled })
	p := idleProducer(t, KeySerializer(failing), ValueSerializer(failing))
	for _, r := range []*Record{{}, {Key: []byte(nil)}} {
		got, err := p.serialize(r)
		if err != nil || got.key != nil || got.value != nil {
			t.Errorf("serialize(%+v) = %+v, %v; want a nil key and value", r, got, err)
		}
	}
	for _, r := range []*Record{{Topic: "t", Key: "k"}, {Topic: "t", Value: []byte(nil)}} {
		err := p.Send(t.Context(), r)
		if !errors.Is(err, errCalled) || errors.Is(err, ErrSerialize) {
			t.Errorf("Send(%+v) = %v, want the serializer's own error without ErrSerialize", r, err)
		}
	}
}

func TestEachSerializerPropertySelectsARegisteredClass(t *testing.T) {
	custom := SerializerFunc(func(string, any) ([]byte, error) { return []byte("custom"), nil })
	for name, want := range map[string]string{
		"serializer.class":     "custom custom",
		"key.serializer.class": "custom v",
		"key.serializer":       "custom v",
		"value.serializer":     "k custom",
	} {
		p := idleProducer(t, Classes(map[string]any{"Custom": custom}), ProducerProperties(map[string]string{name: "Custom"}))
		b, err := p.serialize(&Record{Key: "k", Value: "v"})
		if got := string(b.key) + " " + string(b.value); err != nil || got != want {
			t.Errorf("%s: serialized key and value = %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestNamedBytesAndStringsPassThrough(t *testing.T) {
	for _, value := range []any{json.RawMessage("12"), json.Number("12")} {
		for _, serializer := range []Serializer{ByType, Bytes, Strings} {
			if got, err := serializer.Serialize("t", value); err != nil || string(got) != "12" {
				t.Errorf(`serialized %T = %q, %v; want "12"`, value, got, err)
			}
		}
	}
}
