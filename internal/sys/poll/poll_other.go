//go:build !linux

package poll

import (
	"errors"
	"net"
)

// Poller is unsupported on this system.
type Poller struct{}

// New returns errors.ErrUnsupported.
func New() (*Poller, error) { return nil, errors.ErrUnsupported }

// Add registers f to run when the descriptor is readable.
func (*Poller) Add(int, func()) error { return errors.ErrUnsupported }

// Remove stops watching a descriptor.
func (*Poller) Remove(int) {}

// Post runs f on the poller's goroutine.
func (*Poller) Post(func()) bool { return false }

// Close ends the goroutine.
func (*Poller) Close() {}

// Take takes a connection out of Go's poller.
func Take(*net.TCPConn) (int, error) { return -1, errors.ErrUnsupported }

// Give wraps a descriptor in a connection.
func Give(int) (*net.TCPConn, error) { return nil, errors.ErrUnsupported }

// Read reads without blocking.
func Read(int, []byte) (int, error) { return 0, errors.ErrUnsupported }

// Write writes without blocking.
func Write(int, []byte) (int, error) { return 0, errors.ErrUnsupported }

// Hangup shuts down both directions of a connection.
func Hangup(int) {}

// Close closes a descriptor.
func Close(int) {}
