package console

import (
	"math"
	"time"
)

// portionsPerSecond is how often a reader that keeps its pace empties the pipe. Before a rebalance,
// it then takes the last portion early enough for awaitSettled.
const portionsPerSecond = 16

// portion counts the records that enter an empty pipe together. They cannot be recalled from there, so
// after a signal or a rebalance both the reader and the group get them. The size follows the reader's
// pace: a slow worker gets one record at a time, and cat gets thousands.
type portion struct {
	room    int       // the records that it may still get
	pace    float64   // the records printed in about the last second
	beganAt time.Time // when pace last decayed
}

// begin starts the next portion. The reader has taken all earlier ones.
func (p *portion) begin(now time.Time) {
	p.pace *= math.Exp(-now.Sub(p.beganAt).Seconds())
	p.beganAt = now
	p.room = 1 + int(p.pace/portionsPerSecond)
}

func (p *portion) addRecord() {
	p.room--
	p.pace++
}

func (p *portion) end() { p.room = 0 }
