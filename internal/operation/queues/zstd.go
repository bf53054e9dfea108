package queues

import (
	"bytes"

	"barnabas/internal/clientconn"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"
)

// wideZstd compresses with a window of megabytes, as the Java client does. That of franz-go has 64 KiB.
type wideZstd struct{ encoder *zstd.Encoder }

// Compress implements kgo.Compressor. Every broker that serves share groups accepts zstd, so no flag applies.
func (z wideZstd) Compress(_ *bytes.Buffer, src []byte, _ ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	return z.encoder.EncodeAll(src, nil), kgo.CodecZstd
}

// newZstdClient returns a client that is like k, but compresses with wideZstd. The caller closes it.
func newZstdClient(k *kgo.Client) (*kgo.Client, error) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	return clientconn.OpenLike(k, kgo.WithCompressor(wideZstd{encoder}))
}
