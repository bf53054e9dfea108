package wakeup

// Signal tells one goroutine that there is work. It holds at most one token, so a goroutine that
// does all pending work after it has received a token misses none.
type Signal chan struct{}

// NewSignal returns a signal without a token.
func NewSignal() Signal { return make(Signal, 1) }

// Wake leaves a token, unless there is one. It never blocks, and does nothing on a nil Signal.
func (s Signal) Wake() {
	select {
	case s <- struct{}{}:
	default:
	}
}
