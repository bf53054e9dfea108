package provision

const (
	fsyncKey  = "log.flush.visible.topics"
	allTopics = ".*"
	noTopics  = "none"
)

const fsyncNotice = `
With ` + fsyncKey + `=` + allTopics + ` every record is fsynced, so a power loss loses none that was
acknowledged with acks=all.
`

const noFsyncNotice = `
With ` + fsyncKey + `=` + noTopics + ` only transactions are fsynced. A power loss on all nodes can lose other
acknowledged records. To undo that, run this command again with --fsync.
`

const majorityNotice = `
After such a power loss, a partition waits 10 minutes for its last replica, and then goes on
with a majority. Acknowledged records that only the absent node had on disk are then missing. To wait
indefinitely instead, remove majority.leader.election.wait.ms from each server.properties.
`

// setFsync records the value of fsyncKey that a request asks for, if it asks for one.
func (c *cluster) setFsync(topics string) {
	if topics != "" {
		c.Fsync = topics == allTopics
		c.NoFsync = topics == noTopics
	}
}

// fsyncTopics returns the nodes' value of fsyncKey, or "" if they have the default.
func (c *cluster) fsyncTopics() string {
	switch {
	case c.Fsync:
		return allTopics
	case c.NoFsync:
		return noTopics
	}
	return ""
}

// fsyncProperties is a paragraph for the end of a server.properties. It is no part of
// serverProperties, whose lines [carryOver] compares by position.
func fsyncProperties(topics string) string {
	var t text
	switch topics {
	case "":
		return ""
	case allTopics:
		t.section("Every record is fsynced before it is acknowledged, so that a power loss on all nodes loses none.")
	case noTopics:
		t.section("Only transactions are fsynced before they are acknowledged. A power loss on all nodes can lose other records.")
	}
	t.set(fsyncKey, topics)
	return "\n" + t.String()
}

// putFsync gives a node's properties the requested value, unless the operator has one of their own there.
func (p *plan) putFsync(name string) error {
	opposite := allTopics
	if p.fsync == allTopics {
		opposite = noTopics
	}

	existing, err := p.dir.read(name)
	if err != nil {
		return err
	}
	wanted := fsyncProperties(p.fsync)
	updated, _ := carryOver(string(existing), fsyncProperties(opposite), wanted) // putMissing deals with the rest
	p.dir.put(name, []byte(updated))
	return p.putMissing(name, fsyncKey, p.fsync, wanted)
}
