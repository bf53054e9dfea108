package compare

import (
	"fmt"
	"strings"

	"barnabas/internal/mirror/state"
	"barnabas/internal/sys/prose"
)

// behindFailedJob begins the reason of such an entry. RepeatsFinishedJobs recognizes a stored one by it, so it must not change.
const behindFailedJob = "a failed job waits for a dead-letter topic at the source"

// failedJobs lists the share groups whose start offset is held back until an operator acts. A job whose letter
// is being written is left out, or the stored list would change with each failure.
func (c *comparison) failedJobs() {
	for _, g := range c.Source.Groups {
		for topic, behind := range g.BehindFailed {
			if _, mirrored := c.Source.Mirrored[topic]; mirrored && behind.NoTopic {
				reason := fmt.Sprintf("%s, so the copy delivers up to %s of %s again; `share-groups create` at the source gives the group one",
					behindFailedJob, prose.Count(behind.Finished, "finished job"), topic)
				c.add(InexactGroup(g.Name, reason, topic))
			}
		}
	}
}

// RepeatsFinishedJobs reports whether an entry is that of a share group whose failed job waits for a dead-letter topic.
func RepeatsFinishedJobs(o state.Omission) bool {
	return o.Kind == state.OmittedGroup && strings.HasPrefix(o.Reason, behindFailedJob)
}
