//go:build interop

package broker_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/api"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// kmsgBody is what kmsg's requests and responses have in common.
type kmsgBody interface {
	SetVersion(int16)
	IsFlexible() bool
	AppendTo([]byte) []byte
	ReadFrom([]byte) error
}

//race:off compares codecs at every version
func TestKmsgHasKafkasNamesAndBytes(t *testing.T) {
	releases := readReleases(t)
	c := newComparison(t, inKmsg)

	for _, a := range api.All() {
		newRequest := func() kmsgBody { return kmsg.RequestForKey(a.Key) }
		newResponse := func() kmsgBody { return kmsg.ResponseForKey(a.Key) }

		// Links and commands send whatever kmsg has, if the other side serves it.
		for version := a.Min; version <= max(a.Max, kmsg.RequestForKey(a.Key).MaxVersion()); version++ {
			checked := false
			for _, r := range releases {
				if request, response, ok := r.layouts(a.Key, version); ok {
					c.checkKmsg(request, newRequest)
					c.checkKmsg(response, newResponse)
					checked = true
				}
			}
			if !checked && version <= a.Max {
				t.Errorf("we serve %s v%d, which neither release has", a.Name, version)
			}
		}
	}
}

func (c *comparison) checkKmsg(l layout, newBody func() kmsgBody) {
	for _, m := range l.variants() {
		written := newBody()
		l.fill(written, m)
		c.expectBody(l, written.AppendTo(nil), m)
		if got := written.IsFlexible(); got != l.flexible() {
			c.report(l, "header", "flexible = %t, want %t", got, l.flexible())
		}

		read := newBody()
		read.SetVersion(l.version)
		if err := read.ReadFrom(l.encode(m)); err != nil {
			c.report(l, "bytes", "kmsg cannot read %v: %v", m, err)
			continue
		}
		c.expect(l, l.extract(read), m)
		c.checkAbsent(l, "", l.Fields, reflect.ValueOf(read))
	}
}

// checkAbsent checks that the numbers and booleans of other versions are read as Kafka's defaults.
// A handler that is written for the newest version depends on that.
func (c *comparison) checkAbsent(l layout, path string, fields []*field, read reflect.Value) {
	if read.Kind() == reflect.Slice && read.Len() > 0 {
		read = read.Index(0)
	}
	if read = reflect.Indirect(read); read.Kind() != reflect.Struct {
		return
	}

	for _, f := range fields {
		found := findField(read, f)
		isScalar := f.Type == "bool" || strings.HasPrefix(f.Type, "int")
		takesItsPlace := func(other *field) bool {
			v := findField(read, other)
			return v.IsValid() && v.UnsafeAddr() == found.UnsafeAddr()
		}
		switch {
		case !found.IsValid():
		case f.Versions.has(l.version):
			c.checkAbsent(l, path+f.Name+".", f.Fields, found)
		case isScalar && !slices.ContainsFunc(l.present(fields), takesItsPlace):
			c.expectValue(l, "absent "+path+f.Name, l.getValue(found, f), l.defaultOf(f))
		}
	}
}
