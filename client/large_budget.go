package client

import "time"

const (
	// minLargeBudget is the first budget, and the smallest.
	minLargeBudget = 32 << 10
	// largeBudgetTime is how long the records of one budget should take. It is far below a request's timeout.
	largeBudgetTime = time.Second
)

// largeBudget limits the bytes that a sender's second client holds at once. kgo fills its batches with
// all that it holds and never splits one, so on a slow link they would time out on every attempt.
// It belongs to the sender's drain.
type largeBudget struct {
	limit, held int
}

// add counts a record, and reports whether the client must be flushed before it gets another.
func (b *largeBudget) add(bytes int) (full bool) {
	b.held += bytes
	return b.held >= max(b.limit, minLargeBudget)
}

// flushed fits the limit to the time that the held bytes took. It grows in steps, because socket
// buffers make the first bytes of a slow link look fast.
func (b *largeBudget) flushed(took time.Duration) {
	const maxGrowth = 4
	took = max(took, largeBudgetTime/maxGrowth)

	b.limit = min(int(time.Duration(b.held)*largeBudgetTime/took), maxLargeBatch)
	b.held = 0
}
