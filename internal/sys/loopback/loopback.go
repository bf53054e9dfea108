// Package loopback recognizes the hosts that only this machine can reach. It resolves no
// names, because callers relax security for such hosts and DNS can change. It has no state.
package loopback

import (
	"net"
	"net/netip"
)

// IsHost reports whether host is "localhost" or a loopback address, without brackets, port
// or zone. The empty host is not: a listener binds it to every interface.
func IsHost(host string) bool {
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// IsHostInAnyZone is IsHost that also accepts an IPv6 zone, as in "::1%lo".
func IsHostInAnyZone(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback()
	}
	return IsHost(host)
}
