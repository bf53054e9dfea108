package zookeeper

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"
)

// dialState belongs to the goroutine of Client.run.
type dialState struct {
	addresses     map[string]int // by server: how many its name last resolved to
	last          string         // address of the last established connection
	authenticated bool           // a SASL exchange has succeeded before
	rejectedSince time.Time      // start of the current series of failed exchanges
}

// attemptTimeout bounds one attempt on one address, so that all addresses can be
// tried within the session timeout.
func (c *Client) attemptTimeout() time.Duration {
	n := 0
	for _, server := range c.servers {
		n += max(1, c.dial.addresses[server])
	}
	return min(c.options.ConnectTimeout, c.SessionTimeout()/time.Duration(n))
}

// resolve returns a server's addresses in random order, except that IPv4 comes
// first and the address that was just lost comes last.
func (c *Client) resolve(server string) ([]string, error) {
	host, port, _ := net.SplitHostPort(server) // parseConnect joined them
	if c.options.Resolve == nil || net.ParseIP(host) != nil {
		return []string{server}, nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.attemptTimeout())
	defer cancel()
	ips, err := c.options.Resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	c.dial.addresses[server] = len(ips)
	addrs := make([]string, len(ips))
	for i, j := range rand.Perm(len(ips)) {
		addrs[i] = net.JoinHostPort(ips[j], port)
	}
	rank := func(addr string) int {
		if addr == c.dial.last {
			return 2
		}
		return strings.Count(addr, "[")
	}
	slices.SortStableFunc(addrs, func(a, b string) int { return rank(a) - rank(b) })
	return addrs, nil
}

// tryServer connects to the first address of a server that responds, and returns
// when that connection ends.
func (c *Client) tryServer(server string) error {
	addrs, err := c.resolve(server)
	if err != nil {
		c.noConnection(server, err)
	}
	host, _, _ := net.SplitHostPort(server)
	for _, addr := range addrs {
		var established bool
		if established, err = c.connection(host, addr); established {
			c.dial.last = addr
			break
		}
		if err == errEnded {
			break
		}
		c.noConnection(addr, err)
	}
	return err
}
