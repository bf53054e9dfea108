package cli

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/clientconn"

	"github.com/twmb/franz-go/pkg/kgo"
)

// reach collects what has gone wrong with a call's connections. As a kgo hook, it tells a failure of
// the bootstrap server from that of a broker which the cluster has advertised.
type reach struct {
	failed atomic.Pointer[kgo.BrokerMetadata] // the last advertised broker that did not respond
	lost   atomic.Pointer[clientconn.UnknownResultError]
	silent sync.Map // of *clientconn.SilentError, by address
	ids    sync.Map // of the advertised brokers that were dialed, by address
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (r *reach) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if isSeed := broker.NodeID < 0; isSeed {
		return
	}

	r.ids.Store(net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))), broker.NodeID)
	if err != nil {
		r.failed.Store(&broker)
	}
}

func (r *reach) noteLost(lost *clientconn.UnknownResultError) { r.lost.Store(lost) }

func (r *reach) noteSilent(silent *clientconn.SilentError) {
	r.silent.Store(silent.Address, silent)
}

// describeSilent returns a clause about the brokers that have been silent, or "".
func (r *reach) describeSilent() string {
	var names []string
	for address, value := range r.silent.Range {
		// kgo tells an id only when the attempt to connect has ended, which can be after the verdict.
		silent := *value.(*clientconn.SilentError)
		if id, ok := r.ids.Load(address); ok {
			silent.ID = id.(int32)
		}
		names = append(names, silent.Broker())
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return strings.Join(names, " and ") + " did not respond in time"
}

// runWatched runs the command, whose clients stop waiting for a silent broker. It names such
// brokers in the error, or else in a warning.
func (c *Call) runWatched() error {
	if c.Script {
		return c.Command.Run(c)
	}
	c.watch = clientconn.NewWatch(c.reach.noteSilent)
	err := c.Command.Run(c)
	c.watch.Close()

	silent := c.reach.describeSilent()
	wasInterrupted := c.Context.Err() != nil
	onlyReads := c.Command.onlyReads(c.Args)
	switch {
	case silent == "":
	case err != nil && Retriable(err) && !wasInterrupted && onlyReads:
		return Errorf("Cannot finish, because %s.\nSuch a broker is frozen, overloaded or cut off. %s shows what the others know.", silent, c.suggest("status"))
	case onlyReads && !wasInterrupted:
		c.Warnf("%s, so this may be incomplete.", silent)
	default:
		c.Warnf("%s.", silent)
	}
	return err
}

// warnOfLostChange follows the report of a failed command, whose error may be that of a later request.
func (c *Call) warnOfLostChange() {
	if lost := c.reach.lost.Load(); lost != nil {
		fmt.Fprintf(c.Err, "The result is unknown: a change was sent to the broker at %s, which did not respond. "+
			"It may still take effect, so check before you repeat the command.\n", lost.Address)
	}
}

// hint returns advice for a connection error, or "" if no advertised broker has failed.
func (r *reach) hint() string {
	broker := r.failed.Load()
	if broker == nil {
		return ""
	}
	return fmt.Sprintf("The cluster has responded, but broker %d does not at %s. Either it is down, or that address "+
		"in advertised.listeners is for another network: inside a container, use the port of the internal listener.",
		broker.NodeID, net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))))
}
