package record

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/testseed"
)

const inflateTestLimit = 128 << 10

// member frames a DEFLATE stream with the trailer of content.
func member(deflated, content []byte) []byte {
	m := slices.Concat([]byte(gzipHeader), make([]byte, 6), deflated)
	m = binary.LittleEndian.AppendUint32(m, crc32.ChecksumIEEE(content))
	return binary.LittleEndian.AppendUint32(m, uint32(len(content)))
}

// deflate ends a block after each part.
func deflate(level int, parts ...[]byte) []byte {
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, level)
	for _, p := range parts {
		w.Write(p)
		w.Flush()
	}
	w.Close()
	return out.Bytes()
}

// skewed returns data with rare literals, lengths and distances, which get long codes.
func skewed(rnd *rand.Rand, size int) (p []byte) {
	for matches := rnd.IntN(4); len(p) < size; {
		p = append(p, byte(bits.TrailingZeros32(rnd.Uint32())*13+rnd.IntN(13)))
		if rnd.IntN(8) < matches {
			distance := 1 + rnd.IntN(min(len(p), 1<<rnd.IntN(16)))
			for range rnd.IntN(4 << bits.TrailingZeros8(uint8(rnd.Uint32()))) {
				p = append(p, p[len(p)-distance])
			}
		}
	}
	return p[:size]
}

// checkInflate fails if the inflater accepts a stream that either library rejects
// or decodes differently. It bypasses the CRC, which would hide such a fault.
func checkInflate(t *testing.T, deflated, buf []byte) {
	t.Helper()
	f := inflater{in: slices.Concat(deflated, make([]byte, gzipTrailerSize)), out: buf}
	if !f.blocks() || int(f.pos+7)/8 > len(deflated) {
		return
	}
	deflated, got := deflated[:(f.pos+7)/8], buf[:f.n]
	if want, err := io.ReadAll(flate.NewReader(bytes.NewReader(deflated))); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%x: decoded %d bytes, compress/flate %d: %v", deflated, len(got), len(want), err)
	}
	if want, err := readGzip(nil, member(deflated, got), len(buf)); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%x: decoded %d bytes, readGzip %d: %v", deflated, len(got), len(want), err)
	}
}

// checkGzip fails if decodeGzip and the library differ in result or error.
func checkGzip(t *testing.T, src, buf []byte, limit int) {
	t.Helper()
	got, err := decodeGzip(buf, src, limit)
	want, wantErr := readGzip(nil, src, limit)
	if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got, want) {
		t.Fatalf("%x, limit %d: got %d bytes, %v; want %d bytes, %v", src, limit, len(got), err, len(want), wantErr)
	}
}

//race:off compares decoders in one goroutine
func TestInflateAgreesWithTheLibraries(t *testing.T) {
	seed := testseed.New(t)
	rnd := rand.New(rand.NewPCG(seed, 0))
	buf := make([]byte, inflateTestLimit)
	for i := range 72 {
		content := skewed(rnd, rnd.IntN(1<<(i%18)))
		level, split := rnd.IntN(12)+flate.HuffmanOnly, rnd.IntN(len(content)+1)
		other, err := appendGzip(nil, content, level)
		if err != nil {
			t.Fatal(err)
		}
		for _, src := range [][]byte{member(deflate(level, content[:split], content[split:]), content), other} {
			if got, ok := inflateGzip(buf, src, len(content)); !ok || !bytes.Equal(got, content) {
				t.Fatalf("%d bytes at level %d: got %d bytes, accepted %v", len(content), level, len(got), ok)
			}
			checkGzip(t, src, buf, max(1, len(content)-1))
			checkGzip(t, src[:rnd.IntN(len(src))], buf, len(buf))
			checkGzip(t, slices.Concat(src, src), buf, len(buf))
			for range 1 + 20000/(500+len(content)) {
				corrupt := slices.Clone(src)
				corrupt[rnd.IntN(len(src))] ^= 1 << rnd.IntN(8)
				checkGzip(t, corrupt, buf, len(buf))
				checkInflate(t, corrupt[gzipHeaderSize:], buf)
			}
		}
	}
}

func TestInflateDoesNotAllocateTheClaimedSize(t *testing.T) {
	src := member(deflate(6, []byte("x")), make([]byte, 1<<20))
	if got, err := decodeGzip(nil, src, DefaultLimit); err == nil || !strings.Contains(err.Error(), "invalid checksum") || cap(got) > 4096 {
		t.Fatalf("allocated %d bytes with error %v, want at most 4096 and an invalid checksum", cap(got), err)
	}
}

func FuzzInflate(f *testing.F) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for _, level := range []int{flate.HuffmanOnly, 0, 1, 9} {
		for _, content := range [][]byte{nil, skewed(rnd, 30), skewed(rnd, 400), skewed(rnd, 6000), make([]byte, 5000)} {
			f.Add(member(deflate(level, content), content))
		}
	}
	buf := make([]byte, inflateTestLimit)
	f.Fuzz(func(t *testing.T, src []byte) {
		checkGzip(t, src, nil, len(buf))
		checkInflate(t, src[min(len(src), gzipHeaderSize):], buf)
	})
}

func BenchmarkInflate(b *testing.B) {
	src := sample(b, Gzip, 16, 1024)[BatchHeaderSize:]
	for name, decode := range map[string]func(dst, src []byte, limit int) ([]byte, error){"inflater": decodeGzip, "library": readGzip} {
		b.Run(name, func(b *testing.B) {
			buf := make([]byte, inflateTestLimit)
			b.SetBytes(16 * 1024)
			for b.Loop() {
				if _, err := decode(buf, src, len(buf)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
