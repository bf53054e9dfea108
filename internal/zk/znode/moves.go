package znode

import (
	"encoding/json"
	"fmt"
)

// MovesPath is our own znode. Each zookeeper import --chroot appends a fresh id to it, which tells
// the imported tree from the one that the former ZooKeeper still has.
const MovesPath = "/barnabas_moves"

type moves struct {
	Version int      `json:"version"`
	IDs     []string `json:"ids"`
}

// EncodeMoves returns the data of MovesPath. The latest id is last.
func EncodeMoves(ids []string) []byte {
	data, _ := json.Marshal(moves{Version: 1, IDs: ids}) // cannot fail for this type
	return data
}

// DecodeMoves returns no id for a missing znode.
func DecodeMoves(data []byte) ([]string, error) {
	if len(data) == 0 {
		return nil, nil
	}
	var m moves
	if err := json.Unmarshal(data, &m); err != nil {
		return nil, fmt.Errorf("%s is malformed: %w", MovesPath, err)
	}
	return m.IDs, nil
}
