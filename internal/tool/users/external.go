package users

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/operation/configs"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// externalListener is the one that barnabas init and the chart add for outside clients.
	externalListener = "EXTERNAL"
	// describeTimeout bounds the wait for a broker that hangs.
	describeTimeout = 10 * time.Second

	advertisedKey = "advertised.listeners"
	protocolsKey  = "listener.security.protocol.map"
)

// externalServers returns the outside addresses of the brokers that respond, as bootstrap.servers.
// It warns of each other broker, including one that is stopped and has replicas.
func (u *usersCall) externalServers() (string, error) {
	brokers, err := clientconn.Ask(u.Context, u.kafka, func(ctx context.Context) ([]kmsg.DescribeClusterResponseBroker, error) {
		return operation.AllBrokers(ctx, u.kafka)
	})
	if err != nil {
		return "", err
	}

	addresses := make([]string, len(brokers))
	failures := make([]error, len(brokers))
	var asking sync.WaitGroup
	for i, broker := range brokers {
		if broker.IsFenced {
			failures[i] = errors.New("it is not running")
			continue
		}
		asking.Go(func() { addresses[i], failures[i] = u.externalAddress(broker.NodeID) })
	}
	asking.Wait()

	var found, missing []string
	for i, broker := range brokers {
		if failures[i] == nil {
			found = append(found, addresses[i])
		} else {
			missing = append(missing, fmt.Sprintf("broker %d: %s", broker.NodeID, cli.ErrorText(failures[i])))
		}
	}
	if len(found) == 0 {
		return "", cli.Errorf("--external found no outside address. See docs/operate/outside.md.\n  %s", strings.Join(missing, "\n  "))
	}
	for _, reason := range missing {
		u.Warnf("the settings lack the outside address of %s", reason)
	}
	return strings.Join(found, ","), nil
}

func (u *usersCall) externalAddress(broker int32) (string, error) {
	ctx, cancel := context.WithTimeout(u.Context, describeTimeout)
	defer cancel()

	query := configs.Query{Keys: []string{advertisedKey, protocolsKey}}
	described := configs.DescribeMany(ctx, u.kafka.Broker(int(broker)), configs.Brokers(broker), query)[0]
	if rejection, ok := errors.AsType[*operation.BrokerError](described.Err); ok {
		return "", fmt.Errorf("reading its %s, which needs DescribeConfigs on the cluster: %v", advertisedKey, rejection.Code)
	}
	if described.Err != nil {
		return "", described.Err
	}
	return externalAddressIn(described.Values(), u.props["security.protocol"])
}

// externalAddressIn takes a broker's configuration, and the protocol that the settings will have.
func externalAddressIn(configs map[string]string, protocol string) (string, error) {
	address := externalEntry(configs[advertisedKey], "://")
	if address == "" || strings.HasPrefix(address, ":") {
		return "", fmt.Errorf("it advertises no host for a listener %s; after `barnabas init --external`, restart it with its new server.properties", externalListener)
	}

	if actual := externalEntry(configs[protocolsKey], ":"); !strings.EqualFold(actual, protocol) {
		return "", fmt.Errorf("its listener %s uses %s, but this command connects with %s", externalListener, actual, protocol)
	}
	return address, nil
}

// externalEntry returns what follows the listener's name and the separator in a list, or "".
func externalEntry(list, separator string) string {
	for entry := range strings.SplitSeq(list, ",") {
		name, value, _ := strings.Cut(entry, separator)
		if strings.EqualFold(strings.TrimSpace(name), externalListener) {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
