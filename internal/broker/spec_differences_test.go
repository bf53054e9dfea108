//go:build interop

package broker_test

import (
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"testing"
)

// The parts of Barnabas that are compared with the specs.
const (
	inKmsg    = "kmsg"
	inSender  = "sender"
	inHandler = "handler"
)

// difference is a known one.
type difference struct {
	parts  []string
	fields string // a regular expression for the whole of "MESSAGE vN PATH"
	reason string
}

var differences = []*difference{
	{
		parts:  []string{inKmsg},
		fields: `StopReplicaRequest v4 (ControllerEpoch|isKRaftController)`,
		reason: "kmsg swaps the two. Our controller sends version 3, and our handler reads both from the body.",
	},
	{
		parts:  []string{inKmsg, inSender, inHandler},
		fields: `UpdateMetadataRequest v8 Type`,
		reason: "kmsg lacks this tagged field. Only a KRaft controller sets it, while it migrates a cluster.",
	},
	{
		parts:  []string{inKmsg},
		fields: `ListOffsetsRequest v\d absent TimeoutMs|MetadataRequest v[0-3] absent AllowAutoTopicCreation`,
		reason: "kmsg has another default. Our handlers read these requests without kmsg.",
	},
}

// comparison compares one part with the specs. Only the test's goroutine uses it.
type comparison struct {
	*testing.T
	part string
	used map[*difference]bool
	seen map[string]bool // the fields that have been reported
}

// newComparison also fails the test in the end if a known difference has gone.
func newComparison(t *testing.T, part string) *comparison {
	c := &comparison{T: t, part: part, used: map[*difference]bool{}, seen: map[string]bool{}}
	t.Cleanup(func() {
		for _, d := range differences {
			if slices.Contains(d.parts, part) && !c.used[d] && !t.Failed() && !t.Skipped() {
				t.Errorf("%s no longer differs in %s; remove it from the list", part, d.fields)
			}
		}
	})
	return c
}

// report fails the test unless the difference is known.
func (c *comparison) report(l layout, path, format string, args ...any) {
	c.Helper()
	name := fmt.Sprint(l, " ", path)
	if c.seen[name] {
		return
	}
	c.seen[name] = true

	for _, d := range differences {
		if slices.Contains(d.parts, c.part) && regexp.MustCompile("^(?:"+d.fields+")$").MatchString(name) {
			c.used[d] = true
			c.Logf("%s is known to differ: %s", name, d.reason)
			return
		}
	}
	c.Errorf("%s differs from Kafka's spec: %s", name, fmt.Sprintf(format, args...))
}

// expect reports each field that differs, and returns whether none does.
func (c *comparison) expect(l layout, got, want message) bool {
	c.Helper()
	return c.expectValue(l, "", got, want)
}

func (c *comparison) expectValue(l layout, path string, got, want any) bool {
	c.Helper()
	if reflect.DeepEqual(got, want) {
		return true
	}

	gotStruct, _ := got.(message)
	wantStruct, _ := want.(message)
	gotList, _ := got.(list)
	wantList, _ := want.(list)
	switch {
	case gotStruct != nil && wantStruct != nil:
		if path != "" {
			path += "."
		}
		for _, name := range slices.Sorted(maps.Keys(wantStruct)) {
			if value, has := gotStruct[name]; has {
				c.expectValue(l, path+name, value, wantStruct[name])
			} else {
				c.report(l, path+name, "no field has this name")
			}
		}
	case len(gotList) > 0 && len(gotList) == len(wantList):
		for i := range wantList {
			c.expectValue(l, path, gotList[i], wantList[i])
		}
	default:
		c.report(l, path, "got %#v, want %#v", got, want)
	}
	return false
}

// expectBody is expect for an encoded message, whose bytes must be Kafka's too.
func (c *comparison) expectBody(l layout, body []byte, want message) {
	c.Helper()
	got, err := l.decode(body)
	if err != nil {
		c.report(l, "bytes", "Kafka cannot read %x: %v", body, err)
		return
	}
	if kafkas := l.encode(want); c.expect(l, got, want) && !slices.Equal(body, kafkas) {
		c.report(l, "bytes", "got %x, want %x", body, kafkas)
	}
}
