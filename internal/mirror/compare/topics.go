package compare

import (
	"time"

	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// ExistsHere is a reason in Source.Skipped.
const ExistsHere = "it already exists in this cluster"

// staleCopy begins the reason for a skipped topic that an earlier link has left behind, as when the
// source restored its topic during a drill.
const staleCopy = ExistsHere + " as an old copy, which lacks all that was written at the source since "

// leftOut begins the reason for a copy that the pattern of a follow does not match.
const leftOut = "`mirror follow` has left it out, so its copy here is writable and gets nothing new; "

func describeStaleCopy(t state.TopicNode) string {
	if t.Writable == 0 {
		return staleCopy + "its link ended"
	}
	return staleCopy + time.UnixMilli(t.Writable).UTC().Format(time.RFC3339)
}

// copiedBySomeLink reports whether the topic here was copied from the source cluster, even by a finished link.
// The source may have deleted or replaced the original since.
func (c *comparison) copiedBySomeLink(name string) bool {
	return c.isCopy(name) && c.State.Topics[name].Cluster == c.Link.Cluster
}

// wasLeftOut reports whether a follow has replaced the link that copied a topic, and has not taken the topic over.
func (c *comparison) wasLeftOut(name string) bool {
	t := c.State.Topics[name]
	return c.Link.Reversed && c.copiedBySomeLink(name) && t.Link == c.Link.Name && t.LinkID != c.Link.ID
}

// topics lists the topics that the link does not copy or no longer waits for, and those that match its pattern
// but exist only here. The package comment has the exemptions. It may also leave out a topic that another link
// has copied from the same source.
func (c *comparison) topics() {
	add := func(name, reason string) {
		c.add(state.Omission{Kind: state.OmittedTopic, Name: name, Reason: reason})
	}
	addNotCopied := func(name, reason string) {
		c.add(state.Omission{Kind: state.OmittedTopic, Name: name, Reason: reason, Effect: state.NotCopied})
	}

	for _, name := range c.Source.Deleted {
		add(name, "the source has deleted it; the copy stays, and nothing waits for it")
	}
	for name := range c.Source.Topics {
		_, awaited := c.Source.Awaited[name]
		_, mirrored := c.Source.Mirrored[name]
		switch {
		case c.Source.Skipped[name] == ExistsHere && c.copiedBySomeLink(name) && c.State.Topics[name].Failover != nil:
			addNotCopied(name, describeStaleCopy(c.State.Topics[name]))
		case c.Source.Skipped[name] == ExistsHere:
			addNotCopied(name, ExistsHere)
		case c.Source.Skipped[name] != "":
			add(name, c.Source.Skipped[name])
		case mirrored && !awaited:
			add(name, "the link's pattern no longer matches it; it is still copied, but nothing waits for it")
		case c.wasLeftOut(name) && c.State.Topics[name].SourceID.ReplacedBy(c.Source.Topics[name].ID):
			addNotCopied(name, leftOut+"the source has created the topic again since, so this copy cannot follow")
		case c.wasLeftOut(name):
			addNotCopied(name, leftOut+"if its clients still use the source, give its name to `mirror follow --topics`. "+
				"If you have moved it here for good, do not: this entry ends when the source deletes its topic")
		case c.Link.Excludes(name), c.copiedBySomeLink(name):
		case awaited:
			addNotCopied(name, "it could not be created here yet")
		case name != wire.SchemasTopic: // that has an entry of its own
			add(name, "the link's pattern does not match it")
		}
	}

	matches, err := state.Matcher(c.Link.Topics)
	if err != nil { // the sync fails with that error
		return
	}
	for name := range c.Here.Topics {
		_, atSource := c.Source.Topics[name]
		filled := c.isCopy(name) && (c.State.Follows(name) || c.State.Topics[name].LinkID == c.Link.ID)
		internal := c.Link.Excludes(name) || name == wire.SchemasTopic
		if !atSource && !filled && !internal && matches(name) {
			// No step deletes it, since it may hold the only copy of its records (invariant 3).
			add(name, "it exists only here; if it was deleted at the source, `barnabas topics delete` does the same here")
		}
	}
}

// schemas adds an entry if this cluster may lack schemas of the source. It adds none if the schemas topic here
// is a link's copy that was not skipped, or if `schemas copy` has made its cutover.
func (c *comparison) schemas() {
	const notCopied = "they are not copied, so a schema id in a record may name another schema here. Copy them with " +
		"`barnabas schemas copy --from SOURCE_REGISTRY_URL --bootstrap-server HOST:PORT`"
	add := func(reason string) { c.add(state.Omission{Kind: state.OmittedSchemas, Reason: reason}) }
	_, atSource := c.Source.Topics[wire.SchemasTopic]
	switch {
	case c.copiedBySomeLink(wire.SchemasTopic) && c.Source.Skipped[wire.SchemasTopic] != ExistsHere:
	case c.Here.SchemaCopy.Open:
		add("those that were registered after the last `barnabas schemas copy`. Run it once more with --cutover when the clients move")
	case c.Here.SchemaCopy.Begun:
	case atSource:
		add(notCopied)
	case c.Here.HasRegistry && !c.Source.NoSchemas:
		add("if the records use a schema registry, " + notCopied)
	}
}
