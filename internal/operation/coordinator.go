package operation

import (
	"errors"
	"net"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// AskCoordinator repeats a request for groups or transactions that has reached no broker. For those,
// kgo asks just one broker for the coordinator. That can be a bootstrap server that is down, or a
// broker that has crashed and is still registered. Each attempt asks the next.
func AskCoordinator[T any](k *kgo.Client, request func(*kadm.Client) (T, error)) (result T, err error) {
	for range max(len(k.SeedBrokers()), len(k.DiscoveredBrokers())) + 1 {
		result, err = request(kadm.NewClient(k))
		if !reachedNoBroker(err) {
			break
		}
	}
	return result, err
}

func reachedNoBroker(err error) bool {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && !shards.AllFailed {
		return false
	}
	_, isNetworkError := errors.AsType[*net.OpError](err)
	return isNetworkError
}
