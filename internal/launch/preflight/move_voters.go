package preflight

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"syscall"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/config"
)

// checkVoters finds what would let the node start, but keep the quorum from forming.
func (r *Report) checkVoters(ctx context.Context) {
	c := r.Config
	if c.OwnsKeeper() {
		return
	}

	if err := voters.CheckAdmission(c); err != nil {
		r.Errors.addf("", "the other nodes could not join this one: %v", err)
	}

	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	q := c.Quorum()
	for _, address := range q.Addresses() {
		host, _, _ := net.SplitHostPort(address) // the configuration has been validated
		if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
			r.Errors.addf("", "the voter at %s cannot be found: %v", address, err)
		}
	}

	for _, l := range q.Listeners {
		// Unlike the broker's other ports, this one must be free already.
		switch err := tryListen(l.Address()); {
		case errors.Is(err, syscall.EADDRINUSE):
			r.Errors.addf("listeners", "the port of %s is in use", l)
		case err != nil:
			r.Errors.addf("listeners", "this machine cannot listen on %s: %v", l, err)
		}

		// A node that lists only bootstrap addresses may advertise none.
		if l.Name == q.ListenerName && q.Advertised != "" {
			r.checkOwnAddress(ctx, l, q.Advertised)
		}
	}
}

// checkOwnAddress compares this voter's entry in the list of voters with its listener. It sends nothing to that address.
func (r *Report) checkOwnAddress(ctx context.Context, l config.Listener, advertised string) {
	host, port, _ := net.SplitHostPort(advertised)
	listed, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return // checkVoters has reported it
	}

	isLocal := slices.ContainsFunc(listed, func(ip string) bool { return tryListen(net.JoinHostPort(ip, "0")) == nil })
	isBound := l.Host == "" || net.ParseIP(l.Host).IsUnspecified()
	if !isBound {
		bound, _ := net.DefaultResolver.LookupHost(ctx, l.Host) // listening has reported a failure
		isBound = slices.ContainsFunc(listed, func(ip string) bool { return slices.Contains(bound, ip) })
	}

	switch {
	case port != strconv.Itoa(l.Port), isLocal && !isBound:
		r.Errors.addf("", "the other nodes would connect to %s, but this node listens on %s", advertised, l)
	case !isLocal:
		r.Warnings.addf("", "the other nodes would connect to %s, which is no address of this machine. "+
			"Unless that is forwarded here, correct the entry of node %d in controller.quorum.voters", advertised, r.Config.ID())
	}
}

func tryListen(address string) error {
	socket, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return socket.Close()
}
