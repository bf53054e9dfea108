package configs

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// emptyBroker keeps the last request, and responds without a result.
type emptyBroker struct{ request kmsg.Request }

func (b *emptyBroker) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	b.request = request
	return request.ResponseKind(), nil
}

func TestAnEmptyValueIsSetAndAnEmptyResponseFails(t *testing.T) {
	broker := &emptyBroker{}
	topic := Resource{kmsg.ConfigResourceTypeTopic, "t"}
	if _, err := Describe(t.Context(), broker, topic); !errors.Is(err, errOmitted) {
		t.Errorf("Describe with an empty response: error = %v, want errOmitted", err)
	}
	change := Change{Set: map[string]string{"a": ""}, Remove: []string{"b"}}
	if err := Alter(t.Context(), broker, topic, change, true); !errors.Is(err, errOmitted) {
		t.Errorf("Alter with an empty response = %v, want errOmitted", err)
	}
	sent := broker.request.(*kmsg.IncrementalAlterConfigsRequest)
	entries := sent.Resources[0].Configs
	if !sent.ValidateOnly || entries[0].Op != kmsg.IncrementalAlterConfigOpSet || entries[1].Op != kmsg.IncrementalAlterConfigOpDelete {
		t.Errorf("request = %+v, want a validation of one set and one delete", sent)
	}
}
