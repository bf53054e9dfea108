package bucket

import (
	"crypto/md5"
	"hash"
	"hash/crc32"
	"io"
)

// Check says who notices if an upload is damaged on its way.
type Check int

const (
	// CheckedByStore is the default: a server gets a checksum that it is known to verify.
	CheckedByStore Check = iota
	// WillBeReadBack means that the writer compares the stored object before it relies on it. That spares
	// the MD5, which takes more CPU time than the transfer.
	WillBeReadBack
)

// WithCheck returns a body for [Store.Put] that is checked in this way.
func WithCheck(body io.ReaderAt, check Check) io.ReaderAt { return checkedBody{body, check} }

type checkedBody struct {
	io.ReaderAt
	check Check
}

func willBeReadBack(body io.ReaderAt) bool {
	b, ok := body.(checkedBody)
	return ok && b.check == WillBeReadBack
}

// contentMD5 returns the one checksum of an upload that all servers verify.
func contentMD5(body io.ReaderAt, size int64) ([]byte, error) { return hashBody(md5.New(), body, size) }

func contentCRC32C(body io.ReaderAt, size int64) ([]byte, error) {
	return hashBody(crc32.New(crc32.MakeTable(crc32.Castagnoli)), body, size)
}

func hashBody(sum hash.Hash, body io.ReaderAt, size int64) ([]byte, error) {
	_, err := io.CopyN(sum, io.NewSectionReader(body, 0, size), size)
	return sum.Sum(nil), err
}
