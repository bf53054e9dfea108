package znode

import (
	"cmp"
	"encoding/json"
)

// KRaftImportPath is our own znode, in a tree that was converted from a KRaft metadata log.
const KRaftImportPath = "/barnabas_kraft_import"

// KRaftImport says which metadata log a tree was converted from.
type KRaftImport struct {
	Epoch    int32   `json:"epoch"` // of the last batch
	End      int64   `json:"end_offset"`
	Voters   []int32 `json:"voters"`                    // according to that log
	Excluded []int32 `json:"excluded_voters,omitempty"` // those that the operator has declared lost
}

// Compare orders logs as a Raft election does.
func (k KRaftImport) Compare(other KRaftImport) int {
	return cmp.Or(cmp.Compare(k.Epoch, other.Epoch), cmp.Compare(k.End, other.End))
}

// Encode returns the data of KRaftImportPath.
func (k KRaftImport) Encode() []byte {
	data, _ := json.Marshal(k) // cannot fail for this type
	return data
}

// DecodeKRaftImport returns nil for missing or malformed data.
func DecodeKRaftImport(data []byte) (k *KRaftImport) {
	if json.Unmarshal(data, &k) != nil {
		return nil
	}
	return k
}
