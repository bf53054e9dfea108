package client

import (
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// loginWatch is a kgo hook that reports a consumer's rejected logins, which kgo would retry silently.
type loginWatch struct {
	consumer *Consumer
	rejected chan error  // of capacity 1; Consumer.start reads it
	logged   atomic.Bool // since the last connection that succeeded
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (w *loginWatch) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		w.logged.Store(false)
	}
	if !isRejectedLogin(err) {
		return
	}

	address := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
	if !w.logged.Swap(true) {
		w.consumer.config.logger.Error("cannot log in to a broker; retrying", "broker", address, "err", err)
	}

	err = fmt.Errorf("client: log in to the broker at %s: %w", address, err)
	select {
	case w.rejected <- err:
	default:
	}
	for _, list := range w.consumer.streams {
		for _, s := range list {
			s.fail(err)
		}
	}
}
