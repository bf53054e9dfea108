package plan

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/mirror/state"
)

// pointBytesPerSecond bounds what a link writes to ZooKeeper, so a large point is stored less often.
const pointBytesPerSecond = 64 << 10

// SaveInterval returns how long to wait after storing this point before storing the next. It is 0 unless the
// point came from DecodePoint, which records its size.
func (p *RecoveryPoint) SaveInterval() time.Duration {
	return time.Duration(p.size) * time.Second / pointBytesPerSecond
}

// DecodePoint reads the gzipped JSON of a znode.
func DecodePoint(data []byte) (*RecoveryPoint, error) {
	text, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	point := &RecoveryPoint{}
	if err := json.NewDecoder(text).Decode(point); err != nil {
		return nil, err
	}
	point.size = len(data)
	point.matches, err = state.Matcher(point.Pattern)
	return point, err
}

// Encode returns the point as gzipped JSON for its znode, or an error if that exceeds maxBytes.
func (p *RecoveryPoint) Encode(maxBytes int) ([]byte, error) {
	var data bytes.Buffer
	text := gzip.NewWriter(&data)
	if err := errors.Join(json.NewEncoder(text).Encode(p), text.Close()); err != nil {
		return nil, err
	}
	if data.Len() > maxBytes {
		return nil, fmt.Errorf("its positions and group offsets exceed %d bytes; divide the topics among several links",
			maxBytes)
	}
	return data.Bytes(), nil
}
