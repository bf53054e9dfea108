package provision

const (
	fsyncKey  = "log.flush.visible.topics"
	allTopics = ".*"
)

const fsyncNotice = `
With ` + fsyncKey + `=` + allTopics + ` every record is fsynced, so a power loss loses none that was
acknowledged with acks=all. That lowers throughput: see docs/operate/durability.md#fsync-everything.
`

const noFsyncNotice = `
Transactions are fsynced. Of other records, a power loss on all nodes can lose the newest.
To fsync those too, at a cost in throughput, run this command again with --fsync.
`

// fsyncProperties is a paragraph for the end of a server.properties. It is no part of
// serverProperties, whose lines [carryOver] compares by position.
func fsyncProperties() string {
	var t text
	t.section("Every record is fsynced before it is acknowledged, so that a power loss on all nodes loses none.")
	t.set(fsyncKey, allTopics)
	return "\n" + t.String()
}

// putFsync adds the setting to a node's properties, unless the operator has a value there.
func (p *plan) putFsync(name string) error {
	return p.putMissing(name, fsyncKey, allTopics, fsyncProperties())
}
