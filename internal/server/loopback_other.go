//go:build !linux

package server

import "net"

// useRenoOnLoopback does nothing: other systems' defaults need no change.
func useRenoOnLoopback(net.Listener) {}
