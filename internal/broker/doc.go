// Package broker wires the parts together and runs their lifecycle: the order of
// startup and shutdown. It decides nothing itself.
//
// Invariants:
//  1. Nothing is registered before the log directories are open, and nothing is
//     served before the broker is registered.
//  2. Parts are stopped in the reverse order of their start; the clean shutdown
//     marker is written only after everything that appends has ended.
package broker
