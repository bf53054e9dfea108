package declare

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// mixedBrokers has a new broker respond to ApiVersions, and an old one get the next request.
type mixedBrokers struct{}

func (mixedBrokers) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	if request.Key() != kmsg.ApiVersions.Int16() {
		return nil, errors.New("broker is too old; the broker has already indicated it will not know how to handle the request")
	}
	listing := kmsg.ApiVersionsResponseApiKey{ApiKey: kmsg.ListConfigResources.Int16(), MaxVersion: 1}
	return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{listing}}, nil
}

func TestAMixedClusterIsExportedWithANoteOnGroups(t *testing.T) {
	exported, err := Export(t.Context(), Cluster{Kafka: mixedBrokers{}}, []string{"groups"})
	if err != nil || len(exported.Notes) != 1 {
		t.Errorf("export of a mixed cluster = %+v, %v; want 1 note", exported, err)
	}
}
