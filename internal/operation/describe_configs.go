package operation

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ChunkSize is the number of topics or groups in one request of a command that describes many. Kafka
// reads their znodes one after the other, and has to respond within the
// client's timeout of 10 s.
const ChunkSize = 500

// DescribeConfigs sends a request in chunks. With an error, it returns the results of the chunks
// before the one that failed.
func DescribeConfigs(ctx context.Context, k kmsg.Requestor, request kmsg.DescribeConfigsRequest) ([]kmsg.DescribeConfigsResponseResource, error) {
	var results []kmsg.DescribeConfigsResponseResource
	for resources := range slices.Chunk(request.Resources, ChunkSize) {
		chunk := request
		chunk.Resources = resources
		response, err := chunk.RequestWith(ctx, k)
		if err != nil {
			return results, err
		}
		results = append(results, response.Resources...)
	}
	return results, nil
}
