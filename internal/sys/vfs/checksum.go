package vfs

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
)

// ErrChecksum reports a text file whose last line does not match its content.
var ErrChecksum = errors.New("checksum mismatch")

const checksumLineLen = len("crc32: 01234567\n")

// AppendChecksum appends a line with the CRC-32 of text.
func AppendChecksum(text []byte) []byte {
	return fmt.Appendf(text, "crc32: %08x\n", crc32.ChecksumIEEE(text))
}

// VerifyChecksum returns data without the line that AppendChecksum added.
func VerifyChecksum(data []byte) ([]byte, error) {
	n := max(0, len(data)-checksumLineLen)
	if !bytes.Equal(AppendChecksum(data[:n:n]), data) {
		return nil, ErrChecksum
	}
	return data[:n], nil
}
