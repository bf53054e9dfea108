package znode

import "encoding/json"

// OriginsPath holds Origins, in a cluster with tiered storage or a backup.
const OriginsPath = "/barnabas_origins"

// Origins records on which disks the brokers run, by broker id.
type Origins map[int32]Origin

// Origin has the ids of a broker's directories.
type Origin struct {
	Confirmed []string `json:"confirmed,omitempty"`
	// Pending are those on which it has started since. An operator confirms them with Token.
	Pending []string `json:"pending,omitempty"`
	Token   string   `json:"token,omitempty"`
}

// Encode returns the data of OriginsPath.
func (o Origins) Encode() []byte {
	data, _ := json.Marshal(o) // of integers and strings
	return data
}

// DecodeOrigins returns an empty map for malformed data.
func DecodeOrigins(data []byte) (o Origins) {
	if json.Unmarshal(data, &o) != nil || o == nil {
		return Origins{}
	}
	return o
}
