package state

// CutUse says whether a link that was created with neither --consistent nor --without-cuts follows its source's
// cuts, or why it does not. It is empty for every other link.
type CutUse string

const (
	CutsFollowed    CutUse = "followed"
	CutsTurnedOff   CutUse = "turned-off"
	CutsUnsupported CutUse = "unsupported"
	CutsDenied      CutUse = "denied"
	CutsIncomplete  CutUse = "source-is-mirror"
)

// Obstacle returns why the link follows no cuts although it would, or "".
func (u CutUse) Obstacle() string {
	switch u {
	case CutsTurnedOff:
		return "the source takes none (its mirror.cut.interval.ms is 0, which is the default before Barnabas 0.14.0)"
	case CutsUnsupported:
		return "the source has brokers that take none, such as Kafka's"
	case CutsDenied:
		return "the link's user lacks Describe on the source cluster"
	case CutsIncomplete:
		return "the source is itself still mirroring or restoring some of the topics"
	}
	return ""
}

// FollowsCuts reports whether the link is consistent now, on request or by default.
func (l LinkNode) FollowsCuts() bool { return l.Consistent || l.Cuts == CutsFollowed }
