package adminreq

import (
	"fmt"
	"strings"

	"barnabas/internal/protocol/command"
)

// ShareActivityCommand takes the id of a share group, and returns a [ShareActivity].
const ShareActivityCommand = "share.activity"

var _ = command.Define[string](command.Spec{
	Name: ShareActivityCommand, Access: command.Anyone,
	Summary: "Counts a share group's locked, delayed and dropped records on one broker. It needs Describe on the group.",
})

// ShareActivity counts a share group's records on one broker.
type ShareActivity struct {
	Locked         int64 `json:"locked"`
	Delayed        int64 `json:"delayed"` // by the backoff
	PendingLetters int64 `json:"pendingLetters"`

	// These are totals since the broker started.
	Abandoned int64 `json:"abandoned"`
	Deleted   int64 `json:"deleted"`
	Uncopied  int64 `json:"uncopied"` // dead letters without the copy that the group asks for
	Expired   int64 `json:"expired"`

	Dropping bool   `json:"dropping"`        // within the last hour
	Expiring bool   `json:"expiring"`        // within five minutes, or two lock durations
	Limit    string `json:"limit,omitempty"` // of the broker, if a member of any group has just reached one

	DelayMillis int64 `json:"delayMs,omitempty"` // the group's share.delivery.delay.ms
}

// Dropped returns the records that were lost to the group.
func (a ShareActivity) Dropped() int64 { return a.Abandoned + a.Deleted + a.Uncopied }

// DescribeDrops returns a clause with the causes of a group's drops, and sentences on what prevents more.
func DescribeDrops(abandoned, deleted, uncopied int64) (causes, advice string) {
	var clauses, sentences []string
	if abandoned > 0 {
		clauses = append(clauses, fmt.Sprintf("%d failed without a dead-letter topic", abandoned))
		sentences = append(sentences, `"barnabas share-groups create" with --dead-letter-topic gives the group one. `+
			"The failed records are still in their topic, and a reset of the group's offsets delivers them again.")
	}
	if deleted > 0 {
		clauses = append(clauses, fmt.Sprintf("%d were deleted before it finished them (with any transaction markers between them)", deleted))
		sentences = append(sentences, "Keep the retention of the group's topics above its longest backlog, or delete the group if it is no longer used.")
	}
	if uncopied > 0 {
		clauses = append(clauses, fmt.Sprintf("%d have a dead letter without a copy, which no replay can send", uncopied))
		sentences = append(sentences, "Such a letter has the original's offset in its headers, and the cause in __dlq.errors.copy.omitted. "+
			"If the original was too large, raise max.message.bytes of the dead-letter topic.")
	}
	return strings.Join(clauses, ", and "), strings.Join(sentences, " ")
}
