// Package throttle limits the bytes that scrubbing, verification and moves read and write.
// Except for [Credit], its types are safe for concurrent use, and start no goroutine.
package throttle
