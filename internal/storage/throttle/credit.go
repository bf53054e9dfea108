package throttle

// Credit lets a copy of a log transfer, beside its rate limit, as much as has been written to the log
// since the copy began. The rate then applies only to the backlog, so the copy ends at any write rate.
//
// Its owner chooses the unit, and serializes the calls. The zero value begins with its first Earn.
type Credit struct {
	begun        bool
	written      int64 // the argument of the last Earn
	left         int64
	lastTransfer int64
}

// Earn adds the growth of a counter of the log's writes.
func (c *Credit) Earn(written int64) {
	if c.begun {
		c.left += max(written-c.written, 0)
	}
	c.begun = true
	c.written = written
}

// Spend pays for a transfer, and returns the part that counts against the rate.
func (c *Credit) Spend(n int64) (unpaid int64) {
	paid := min(n, c.left)
	c.left -= paid
	c.lastTransfer = n
	return n - paid
}

// Covers reports whether the credit would pay for so many transfers like the last. A part of one is
// not enough, or each small write would let a whole transfer pass the rate.
func (c *Credit) Covers(transfers int) bool {
	return c.lastTransfer > 0 && c.left >= int64(transfers)*c.lastTransfer
}
