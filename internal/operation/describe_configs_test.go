package operation

import (
	"context"
	"errors"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var errTooSlow = errors.New("too slow")

// slowBroker times out on a request with more than a chunk, and on any once it has described a number of resources.
type slowBroker struct{ left int }

func (b *slowBroker) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	resources := request.(*kmsg.DescribeConfigsRequest).Resources
	b.left -= len(resources)
	if len(resources) > ChunkSize || b.left < 0 {
		return nil, errTooSlow
	}

	response := new(kmsg.DescribeConfigsResponse)
	for _, r := range resources {
		response.Resources = append(response.Resources, kmsg.DescribeConfigsResponseResource{ResourceName: r.ResourceName})
	}
	return response, nil
}

func TestConfigsAreDescribedInChunks(t *testing.T) {
	const topics = 2*ChunkSize + 1
	var request kmsg.DescribeConfigsRequest
	for i := range topics {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceName: strconv.Itoa(i)})
	}

	for served, wantErr := range map[int]error{topics: nil, ChunkSize: errTooSlow} {
		results, err := DescribeConfigs(t.Context(), &slowBroker{left: served}, request)
		if err != wantErr || len(results) != served || results[served-1].ResourceName != strconv.Itoa(served-1) {
			t.Errorf("got %d results and error %v, want the first %d and %v", len(results), err, served, wantErr)
		}
	}
}
