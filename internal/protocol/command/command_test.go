package command

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type testPart struct {
	Name  string `json:"name"`
	Force bool   `json:"force,omitzero" since:"3"`
}

type testRequest struct {
	Topic  string
	DryRun bool `json:",omitzero" since:"2"`
	Parts  []testPart
}

var (
	_ = Define[testRequest](Spec{Name: "test.change", Changes: true})
	_ = Define[testRequest](Spec{Name: "test.read", Access: Describe})
)

// brokerThatKnows responds to a command only if it travels under one of the labels.
func brokerThatKnows(labels ...string) Sender {
	return func(_ context.Context, r kmsg.Request) (kmsg.Response, error) {
		sent := string(field(&r.(*kmsg.DescribeClusterRequest).UnknownTags))
		response := kmsg.NewPtrDescribeClusterResponse()
		for _, label := range labels {
			if strings.HasPrefix(sent, label+" ") {
				response.UnknownTags.Set(Tag, []byte("{}"))
			}
		}
		return response, nil
	}
}

func TestAnEarlierReleaseIsNeverSentAnOptionThatItWouldIgnore(t *testing.T) {
	for _, c := range []struct {
		request       testRequest
		label, option string
	}{
		{testRequest{Topic: "t", Parts: []testPart{{Name: "a"}}}, "test.change", ""},
		{testRequest{DryRun: true}, "test.change/2", "DryRun"},
		{testRequest{DryRun: true, Parts: []testPart{{}, {Force: true}}}, "test.change/3", "Parts.force"},
	} {
		if err := Call(t.Context(), brokerThatKnows(c.label), "test.change", &c.request, &struct{}{}); err != nil {
			t.Errorf("%+v does not travel as %s: %v", c.request, c.label, err)
		}
		if c.option == "" {
			continue
		}
		err := Call(t.Context(), brokerThatKnows("test.change"), "test.change", c.request, &struct{}{})
		if !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), c.option) {
			t.Errorf("%+v to an earlier release: %v", c.request, err)
		}
	}
}

func TestOnlyKnownVersionsAreServed(t *testing.T) {
	for label, want := range map[string]bool{
		"test.change": true, "test.change/3": true,
		"test.change/4": false, "test.change/0": false, "test.change/x": false, "test.other": false, "": false,
	} {
		var tags kmsg.Tags
		tags.Set(Tag, []byte(label+" {}"))
		if spec, _ := In(&tags); (spec != nil) != want {
			t.Errorf("%q: served = %t, want %t", label, spec != nil, want)
		}
	}
}

func TestAChangeWithAnUnknownFieldIsRejected(t *testing.T) {
	handlers := Handlers{}
	for _, name := range []string{"test.change", "test.read"} {
		HandleWithCaller(handlers, name, func(_ context.Context, caller Caller, in testRequest) (string, error) {
			return caller.Principal + " " + in.Topic, nil
		})
	}
	alice := Caller{Principal: "User:alice"}
	for _, request := range []string{`{"Topic":"t","Safely":true}`, `{"Topic":"t","Parts":[{"Safely":false}]}`} {
		_, err := handlers["test.change"](t.Context(), alice, []byte(request))
		if err == nil || !strings.Contains(err.Error(), `"Safely"`) {
			t.Errorf(`change %s: error = %v, want one that names the field "Safely"`, request, err)
		}
		response, err := handlers["test.read"](t.Context(), alice, []byte(request))
		if err != nil || string(response) != `"User:alice t"` {
			t.Errorf(`response to the read %s = %s, %v; want "User:alice t"`, request, response, err)
		}
	}
}
