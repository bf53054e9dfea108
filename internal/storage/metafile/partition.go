package metafile

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// partition.metadata, text:
//
//	version: 0
//	topic_id: 22 characters of base64url
const partitionFileVersion = "0"

func ReadTopicID(fsys vfs.FS, path string) (wire.UUID, error) {
	data, err := vfs.ReadFile(fsys, filepath.Join(path, layout.PartitionFile), 4096)
	if errors.Is(err, fs.ErrNotExist) {
		return wire.UUID{}, nil
	}
	if err != nil {
		return wire.UUID{}, err
	}
	var version, id string
	for line := range strings.SplitSeq(string(data), "\n") {
		name, value, _ := strings.Cut(line, ":")
		switch strings.TrimSpace(name) {
		case "version":
			version = strings.TrimSpace(value)
		case "topic_id":
			id = strings.TrimSpace(value)
		}
	}
	if version != partitionFileVersion {
		return wire.UUID{}, fmt.Errorf("%s: unknown version %.20q", layout.PartitionFile, version)
	}
	return wire.ParseUUID(id)
}

func WriteTopicID(fsys vfs.FS, path string, id wire.UUID) error {
	return vfs.WriteFile(fsys, filepath.Join(path, layout.PartitionFile), EncodeTopicID(id), 0o644)
}

func EncodeTopicID(id wire.UUID) []byte {
	return []byte("version: " + partitionFileVersion + "\ntopic_id: " + id.String())
}
