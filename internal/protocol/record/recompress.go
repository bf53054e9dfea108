package record

import (
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// recompressChunk is how many decompressed bytes recompressStream holds. It is a
// multiple of the LZ4 and Snappy block sizes.
const recompressChunk = 1 << 20

// recompressStream is recompress for validated records that are too large to hold.
// It stops as soon as the result exceeds o.MaxBatchBytes.
func recompressStream(b Batch, target Codec, o *ValidateOptions) (Batch, error) {
	out := &sliceWriter{append([]byte(nil), b[:BatchHeaderSize]...)}
	w, err := newCompressor(out, target, o.Level)
	if err != nil {
		return nil, err
	}
	err = readStream(b.Codec(), b[BatchHeaderSize:], o.DecompressLimit, func(in *stream) error {
		chunk := make([]byte, recompressChunk)
		for n := len(chunk); n == len(chunk); {
			n, _ = io.ReadFull(in, chunk) // readStream reports the error
			if _, err := w.Write(chunk[:n]); err != nil {
				return err
			}
			if o.MaxBatchBytes > 0 && len(out.b) > o.MaxBatchBytes {
				return tooLarge(len(out.b), o)
			}
		}
		return w.Close()
	})
	if err != nil {
		return nil, err
	}
	return sealRecompressed(out.b, target, o)
}

// newCompressor returns a writer that appends the compressed records of a v2 batch to out.
func newCompressor(out *sliceWriter, c Codec, level int) (io.WriteCloser, error) {
	if level == 0 {
		level = DefaultLevel
	}
	switch c {
	case Gzip:
		if level < -1 || level > 9 {
			level = defaultGzipLevel
		}
		return gzip.NewWriterLevel(out, level)
	case Zstd:
		return zstd.NewWriter(out, zstd.WithEncoderLevel(zstdLevel(level)), zstd.WithEncoderConcurrency(1),
			zstd.WithEncoderCRC(false), zstd.WithWindowSize(recompressChunk))
	}
	return &blockWriter{out: out, codec: c, level: level}, nil
}

// blockWriter compresses each write separately, and joins the independent blocks of
// the results into one frame.
type blockWriter struct {
	out     *sliceWriter
	codec   Codec // None, Snappy or LZ4
	level   int
	frame   []byte // of the last write
	trailer []byte // nil before the first write
}

func (w *blockWriter) Write(p []byte) (n int, err error) {
	if w.frame, err = compress(w.frame[:0], w.codec, w.level, 2, p); err != nil {
		return 0, err
	}
	var header, trailer int
	switch w.codec {
	case Snappy:
		header = snappyHeaderSize
	case LZ4:
		header, trailer = 7, 4
	}
	if w.trailer == nil {
		header = 0
	}
	end := len(w.frame) - trailer
	w.out.b, w.trailer = append(w.out.b, w.frame[header:end]...), w.frame[end:]
	return len(p), nil
}

func (w *blockWriter) Close() error {
	_, err := w.out.Write(w.trailer)
	return err
}
