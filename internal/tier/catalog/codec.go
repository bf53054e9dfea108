package catalog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"strings"
)

// The objects of a partition. All but the catalog have a [Name] and one of the suffixes.
const (
	Key         = "catalog"
	LogSuffix   = ".log" // record batches, as in a local segment
	IndexSuffix = ".chunks"
	PageSuffix  = ".page"
)

// A catalog is a line with the CRC-32C of the rest, and JSON. Pages and indexes are plain JSON.
const (
	header  = "barnabas-catalog %08x\n"
	version = 1
)

// ErrCorrupt means that an object does not have the expected size and checksum.
var ErrCorrupt = errors.New("object is corrupt")

// Checksum returns the CRC-32C of data.
func Checksum(data []byte) uint32 { return extendChecksum(0, data) }

func extendChecksum(crc uint32, data []byte) uint32 {
	return crc32.Update(crc, crc32.MakeTable(crc32.Castagnoli), data)
}

func marshal(v any) []byte {
	data, _ := json.Marshal(v) // of integers and strings
	return data
}

type stored struct {
	Version int `json:"version"`
	Catalog
}

// Encode returns the catalog's object.
func (c Catalog) Encode() []byte {
	body := marshal(stored{version, c})
	return append(fmt.Appendf(nil, header, Checksum(body)), body...)
}

// Decode reverses [Catalog.Encode].
func Decode(data []byte) (Catalog, error) {
	_, body, _ := bytes.Cut(data, []byte("\n"))
	if !bytes.HasPrefix(data, fmt.Appendf(nil, header, Checksum(body))) {
		return Catalog{}, ErrCorrupt
	}
	var s stored
	if err := json.Unmarshal(body, &s); err != nil || s.Version != version {
		return Catalog{}, fmt.Errorf("format version %d is not supported", s.Version)
	}
	return s.Catalog, nil
}

// Name names the objects of one upload. Tools read the base offset up to the first dot.
func Name(base int64, leaderEpoch int32, random uint64) string {
	return fmt.Sprintf("%020d.%d-%016x", base, leaderEpoch, random)
}

// ParseName reverses [Name].
func ParseName(name string) (base int64, epoch int32, random uint64, ok bool) {
	_, err := fmt.Sscanf(name, "%d.%d-%x", &base, &epoch, &random)
	return base, epoch, random, err == nil && name == Name(base, epoch, random)
}

// NameOf returns the name in the key of a segment, index or page.
func NameOf(key string) (name string, ok bool) {
	name = strings.TrimSuffix(key, path.Ext(key))
	_, _, _, ok = ParseName(name)
	return name, ok
}
