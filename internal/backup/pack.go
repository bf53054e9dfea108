package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/bucket"
)

// A pack is one object with small chunks of many partitions, so that they cost one request:
//
//	key      packs/SEQ-TIME-MERGED-RANDOM-INDEX_SIZE-INDEX_CRC
//	index    for each chunk, a line with its key, a space and its size
//	chunks   in the order of the index, which is that of chunk.compare

const (
	packsPrefix = "packs/"
	// maxPackedBytes is the size from which a chunk is worth a request of its own.
	maxPackedBytes = 256 << 10
)

// pack is what the key of a pack says.
type pack struct {
	key string
	// seq and time are those of the round that wrote it. A merged pack has those of the earliest pack in its merge.
	seq    int64
	time   time.Time
	merged bool // a sweep wrote it, and not a leader

	indexSize int64
	indexCRC  uint32
}

func (p *pack) formatKey(random string) string {
	return fmt.Sprintf("%s%020d-%d-%t-%s-%d-%08x",
		packsPrefix, p.seq, p.time.Unix(), p.merged, random, p.indexSize, p.indexCRC)
}

// parsePack decodes the key of a pack. It returns nil for any other key.
func parsePack(key string) *pack {
	p := &pack{key: key}
	var seconds int64
	var random string
	_, err := fmt.Sscanf(strings.ReplaceAll(key, "-", " "), packsPrefix+"%d %d %t %s %d %x",
		&p.seq, &seconds, &p.merged, &random, &p.indexSize, &p.indexCRC)
	p.time = time.Unix(seconds, 0)
	if err != nil || p.formatKey(random) != key {
		return nil
	}
	return p
}

// listPacks returns the packs in the order of their seq. Sweeps merge and unpack them, which normally keeps the list
// small enough to hold in memory.
func listPacks(ctx context.Context, store bucket.Store) (packs []*pack, err error) {
	for object, err := range store.List(ctx, packsPrefix) {
		if err != nil {
			return nil, err
		}
		if p := parsePack(object.Key); p != nil {
			packs = append(packs, p)
		}
	}
	sortPacks(packs)
	return packs, nil
}

func sortPacks(packs []*pack) {
	slices.SortFunc(packs, func(a, b *pack) int { return cmp.Compare(a.key, b.key) })
}

// writePack stores chunks as a pack with the seq, time and merged of p, and fills in the rest of p.
func writePack(ctx context.Context, store bucket.Store, p *pack, chunks []loaded) error {
	slices.SortFunc(chunks, func(a, b loaded) int { return a.compare(b.chunk) })
	var data []byte
	size := 0
	for _, k := range chunks {
		data = fmt.Appendf(data, "%s %d\n", k.key(), len(k.data))
		size += len(k.data)
	}
	p.indexSize = int64(len(data))
	p.indexCRC = checksum(data)
	data = slices.Grow(data, size)
	for _, k := range chunks {
		data = append(data, k.data...)
	}
	p.key = p.formatKey(rand.Text()[:runIDLength])
	_, err := bucket.Write(ctx, store, p.key, data, bucket.Condition{})
	return err
}

// readIndex returns the pack's chunks, or errCorrupt.
func (p *pack) readIndex(ctx context.Context, store bucket.Store) (chunks []stored, err error) {
	index, err := readRange(ctx, store, p.key, 0, p.indexSize, nil)
	if err != nil {
		return nil, err
	}
	corrupt := fmt.Errorf("%s: %w", p.key, errCorrupt)
	if checksum(index) != p.indexCRC {
		return nil, corrupt
	}
	at := p.indexSize
	for line := range strings.Lines(string(index)) {
		key, sizeText, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		k, ok := parseChunk(key)
		size, err := strconv.ParseUint(sizeText, 10, 31)
		if !ok || err != nil {
			return nil, corrupt
		}
		chunks = append(chunks, stored{chunk: k, size: int64(size), pack: p, at: at})
		at += int64(size)
	}
	return chunks, nil
}

// readRange appends a byte range of an object to buffer. It returns fewer bytes if the object has been truncated.
func readRange(ctx context.Context, store bucket.Store, key string, offset, length int64, buffer []byte) ([]byte, error) {
	body, _, err := store.Get(ctx, key, offset, length)
	if err != nil {
		return nil, asReadError(err)
	}
	defer body.Close()

	data := bytes.NewBuffer(buffer)
	if _, err := data.ReadFrom(body); err != nil {
		return nil, asReadError(fmt.Errorf("read %s: %w", key, err))
	}
	return data.Bytes(), nil
}
