package tier

import "context"

// Size returns the bytes of a leader's log across both tiers. What is in both counts once.
func (l *Log) Size(ctx context.Context) (int64, error) {
	s, err := l.await(ctx)
	if err != nil {
		return 0, err
	}

	local := l.bytesFrom(s.End)
	for first, err := range l.waitingReader(ctx, s).segments(s.Start, s.End, anyTime) {
		return s.Bytes - first.Position + local, err
	}
	return local, nil
}
