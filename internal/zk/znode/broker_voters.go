package znode

import "strconv"

const (
	// BrokerVoters is our own znode. It has a child for each node that has run as both a voter
	// and a broker. The child outlasts the node's removal from the quorum.
	BrokerVoters = "/barnabas_broker_voters"
	// BrokerVoterData is the data of each child.
	BrokerVoterData = `{"version":1}`
)

// BrokerVoterPath is a node's child of BrokerVoters.
func BrokerVoterPath(id int32) string { return BrokerVoters + "/" + strconv.Itoa(int(id)) }
