package server

import (
	"net"

	"golang.org/x/sys/unix"
)

// useRenoOnLoopback sets the congestion control of a loopback listener to reno, which
// is always available and costs nothing without packet loss. Where the default is bbr,
// the kernel paces each 64 KiB with a timer even on loopback, which costs more than
// sending. Connections inherit the setting; other listeners are unchanged.
func useRenoOnLoopback(l net.Listener) {
	tcp, ok := l.(*net.TCPListener)
	if !ok {
		return
	}
	if a, ok := tcp.Addr().(*net.TCPAddr); !ok || !a.IP.IsLoopback() {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(socket uintptr) {
			_ = unix.SetsockoptString(int(socket), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "reno") // best effort
		})
	}
}
