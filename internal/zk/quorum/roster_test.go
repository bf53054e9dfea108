package quorum

import (
	"encoding/json"
	"testing"
)

func TestTheRosterKeepsItsStoredKeys(t *testing.T) {
	const stored = `{"Quorum":"q","Origin":0,"Seats":[{"NodeID":1,"Dir":2,"Addr":"a:1","Voter":true}],"Wanted":[1],"Formed":true}`
	var r roster
	if err := json.Unmarshal([]byte(stored), &r); err != nil {
		t.Fatal(err)
	}
	written, err := json.Marshal(r)
	if err != nil || string(written) != stored {
		t.Errorf("written as %s, %v", written, err)
	}
}
