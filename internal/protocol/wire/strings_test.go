package wire

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var tooLong = strings.Repeat("x", MaxString+1)

func TestOnlyAStoredRecordMayHaveALongString(t *testing.T) {
	var w Writer
	w.String(true, tooLong[1:])
	w.String(true, tooLong)

	r := NewReader(w.B)
	if got := len(r.String(true)); got != MaxString {
		t.Errorf("length at the limit = %d, want %d", got, MaxString)
	}
	r.String(true)
	if r.Int8(); !errors.Is(r.Err(), ErrLongString) {
		t.Errorf("error above the limit = %v, want ErrLongString", r.Err())
	}

	stored := NewStoredReader(w.B)
	stored.String(true)
	if got := len(stored.String(true)); got != len(tooLong) || stored.Err() != nil {
		t.Errorf("stored length = %d, %v; want %d", got, stored.Err(), len(tooLong))
	}
}

func TestCutKeepsCharactersWhole(t *testing.T) {
	for padding := range 4 {
		cut := Cut(tooLong[:padding] + strings.Repeat("😀", 9000))
		if len(cut) > MaxString || len(cut) < MaxString-3 || !utf8.ValidString(cut) || !strings.HasSuffix(cut, "...") {
			t.Errorf("after %d bytes of padding: %d bytes that end in %q, want valid text at the limit", padding, len(cut), cut[len(cut)-9:])
		}
	}
}

func TestAStoredLongStringFailsOnlyItsOwnEntry(t *testing.T) {
	members := []kmsg.ConsumerGroupDescribeResponseGroupMember{{SubscribedTopics: []string{tooLong}, SubscribedTopicRegex: new(tooLong)}}
	encoded, err := AppendResponse([]byte{7}, &kmsg.ConsumerGroupDescribeResponse{Groups: []kmsg.ConsumerGroupDescribeResponseGroup{
		{Group: "long", Members: members},
		{Group: "denied", ErrorCode: int16(GroupAuthorizationFailed), ErrorMessage: new(tooLong)},
		{Group: "usual", Members: make([]kmsg.ConsumerGroupDescribeResponseGroupMember, 1)},
	}})
	var r kmsg.ConsumerGroupDescribeResponse
	if err := errors.Join(err, r.ReadFrom(encoded[1:])); err != nil {
		t.Fatal(err)
	}

	for i, want := range []struct {
		code    Code
		members int
	}{{UnknownServerError, 0}, {GroupAuthorizationFailed, 0}, {None, 1}} {
		if g := r.Groups[i]; Code(g.ErrorCode) != want.code || len(g.Members) != want.members {
			t.Errorf("group %s = %v with %d members, want %v with %d", g.Group, Code(g.ErrorCode), len(g.Members), want.code, want.members)
		}
	}
	if members[0].SubscribedTopics[0] != tooLong || *members[0].SubscribedTopicRegex != tooLong {
		t.Error("the member that the response refers to has changed, want it whole")
	}
}

func TestAMessageThatCannotFitIsAnErrorAndKeepsTheBuffer(t *testing.T) {
	r := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{tooLong}}
	if got, err := Append([]byte{7}, r.AppendTo); !errors.Is(err, ErrLongString) || len(got) != 1 {
		t.Errorf("Append = %d bytes, %v; want 1 and ErrLongString", len(got), err)
	}
	if _, err := Append(nil, kmsg.NewPtrApiVersionsRequest().AppendTo); err != nil {
		t.Errorf("error of an empty message = %v, want none", err)
	}
}
