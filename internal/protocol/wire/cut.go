package wire

// CutTag is a tagged field beside a LogEnd in a LeaderAndIsr response. Its value is a Cut
// other than CutNone, in one byte.
const CutTag = ExtensionTag + 27

// Cut reports whether a log can regain intact batches that recovery has truncated.
type Cut uint8

// The values of Cut.
const (
	CutNone      Cut = iota
	CutBlocked       // it first needs the batch at its log end offset from another replica
	CutContinues     // it has that batch
)
