package vfs

import (
	"errors"
	"io"
)

// Volume is an open file system.
type Volume interface {
	// Sync makes everything durable that was written to the file system, which is cheaper than
	// many fsyncs. It reports the writes that have failed since the Volume was opened. The error is
	// errors.ErrUnsupported where there is no such call, or it is not known to do both.
	Sync() error
	io.Closer
}

// VolumeFunc is a Volume that needs no closing.
type VolumeFunc func() error

// Sync calls f.
func (f VolumeFunc) Sync() error { return f() }

// Close does nothing.
func (VolumeFunc) Close() error { return nil }

// NoVolume is a file system that cannot be synced as a whole.
var NoVolume Volume = VolumeFunc(func() error { return errors.ErrUnsupported })
