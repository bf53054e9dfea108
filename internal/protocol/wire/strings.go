package wire

import (
	"fmt"
	"math"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// MaxString is the length in bytes of the longest string in a message. A compact length could
// describe more, but Kafka's brokers and clients reject the whole message then.
const MaxString = math.MaxInt16

// ErrLongString means that a message has a string above MaxString. It wraps ErrMalformed.
var ErrLongString = fmt.Errorf("%w: a string is longer than %d bytes", ErrMalformed, MaxString)

// OmittedACLsTag, on a DescribeAcls response, means that it lacks some matching ACLs, because they
// have a string above MaxString. They are in force, and may be Denies. It is empty.
const OmittedACLsTag = ExtensionTag + 163

// ErrOmittedACLs is the error of a listing whose response has OmittedACLsTag.
var ErrOmittedACLs = fmt.Errorf("some ACLs cannot be listed, because a name in them is longer than %d bytes; "+
	"they are still in force, and barnabas status names them", MaxString)

// OmitsACLs reports whether a response has OmittedACLsTag.
func OmitsACLs(r *kmsg.DescribeACLsResponse) (omits bool) {
	r.UnknownTags.Each(func(tag uint32, _ []byte) { omits = omits || tag == OmittedACLsTag })
	return omits
}

// Cut shortens a text to MaxString bytes. One that was longer ends in "...".
func Cut(s string) string {
	const mark = "..."
	if len(s) <= MaxString {
		return s
	}

	end := MaxString - len(mark)
	for end > MaxString-len(mark)-utf8.UTFMax && !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end] + mark
}

// Append calls the AppendTo method of a kmsg message, which returns nil for a string above
// MaxString. Append then returns dst and ErrLongString.
func Append(dst []byte, appendTo func([]byte) []byte) ([]byte, error) {
	if dst == nil {
		dst = []byte{} // or an empty message would look like a failure
	}
	if encoded := appendTo(dst); encoded != nil {
		return encoded, nil
	}
	return dst, ErrLongString
}

// AppendResponse is Append for a response, which it first changes if a string does not fit.
//
// An error message is cut, since it may repeat a string of the request. Any other such string comes
// from stored data, and would be wrong if it were cut. So the innermost structure around it that has
// an error code reports UNKNOWN_SERVER_ERROR instead, such as one group among several.
func AppendResponse(dst []byte, r kmsg.Response) ([]byte, error) {
	if encoded, err := Append(dst, r.AppendTo); err == nil {
		return encoded, nil
	}
	if field := fit(reflect.ValueOf(r).Elem(), ""); field != "" {
		return dst, fmt.Errorf("%s: %w", field, ErrLongString)
	}
	return Append(dst, r.AppendTo)
}

// fit cuts the long strings in v, which belongs to the named field. It returns the name of a field
// that had one and still needs an error code, or "". It writes through no pointer to a string and
// into no slice of strings, which a response may share with the broker's state.
func fit(v reflect.Value, name string) (long string) {
	switch value := v.Addr().Interface().(type) {
	case *string:
		if len(*value) > MaxString {
			*value = Cut(*value)
			long = name
		}
	case **string:
		if *value != nil && len(**value) > MaxString {
			*value = new(Cut(**value))
			long = name
		}
	case *[]string:
		for _, s := range *value {
			if len(s) > MaxString {
				*value = nil
				long = name
			}
		}
	case *[]byte, *kmsg.Tags:
	default:
		return fitParts(v, name)
	}

	if strings.HasSuffix(name, "Message") || name == "StatusDetail" {
		return ""
	}
	return long
}

// fitParts is fit for a value that is no string. It changes a copy of what a pointer or a slice refers to.
func fitParts(v reflect.Value, name string) (long string) {
	note := func(field string) {
		if field != "" {
			long = field
		}
	}

	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		own := reflect.New(v.Type().Elem())
		own.Elem().Set(v.Elem())
		v.Set(own)
		note(fit(own.Elem(), name))
	case v.Kind() == reflect.Slice && v.Len() > 0:
		v.Set(reflect.AppendSlice(reflect.Zero(v.Type()), v))
		for i := range v.Len() {
			note(fit(v.Index(i), name))
		}
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			note(fit(value, field.Name))
		}
		if long != "" && v.FieldByName("ErrorCode").IsValid() {
			failEntry(v, long)
			return ""
		}
	}
	return long
}

// failEntry gives a structure an error in place of its lists.
func failEntry(v reflect.Value, longField string) {
	for field, value := range v.Fields() {
		switch {
		case field.Name == "ErrorCode":
			value.SetInt(int64(UnknownServerError))
		case field.Name == "ErrorMessage":
			message := fmt.Sprintf("The stored %s is longer than the %d bytes that a response can carry.", longField, MaxString)
			value.Set(reflect.ValueOf(&message))
		case value.Kind() == reflect.Slice, value.Kind() == reflect.Pointer && value.Type().Elem().Kind() == reflect.Struct:
			value.SetZero()
		}
	}
}
