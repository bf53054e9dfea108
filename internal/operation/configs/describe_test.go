package configs

import (
	"context"
	"errors"
	"strconv"
	"testing"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var errTooSlow = errors.New("too slow")

// slowBroker times out on a request with more than a chunk, and on any once it has described a number of resources.
type slowBroker struct{ left int }

func (b *slowBroker) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	resources := request.(*kmsg.DescribeConfigsRequest).Resources
	b.left -= len(resources)
	if len(resources) > operation.ChunkSize || b.left < 0 {
		return nil, errTooSlow
	}

	response := new(kmsg.DescribeConfigsResponse)
	for _, r := range resources {
		response.Resources = append(response.Resources, kmsg.DescribeConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName})
	}
	return response, nil
}

func TestConfigsAreDescribedInChunks(t *testing.T) {
	var names []string
	for i := range 2*operation.ChunkSize + 1 {
		names = append(names, strconv.Itoa(i))
	}

	for _, served := range []int{len(names), operation.ChunkSize} {
		for i, d := range DescribeMany(t.Context(), &slowBroker{left: served}, Topics(names...), Query{}) {
			var want error
			if i >= served {
				want = errTooSlow
			}
			if d.Err != want {
				t.Fatalf("error of topic %d, of which %d are served = %v, want %v", i, served, d.Err, want)
			}
		}
	}
}
