package simulation

import (
	"regexp"
	"slices"
	"strings"
)

// In this file, the operator of a rehearsal takes a step topic by topic.

// followByTopic makes the topics follow one at a time. The first command creates the link or replaces its pattern.
func (x *regions) followByTopic(c *region) {
	topics := append([]string{resultTopic}, inputTopics...)
	first := x.rng.IntN(len(topics))
	topics = slices.Concat(topics[first:], topics[:first])

	// extraTopic may not exist now, and only the first pattern can have a name without a topic.
	reports := x.startFollowing(c, "follow --truncate", topics[0]+"|"+extraTopic)
	x.checkFollowing(c, reports, topics, 1)
	for i := 1; i < len(topics); i++ {
		report := x.startFollowing(c, "follow --truncate", topics[i])
		x.checkFollowing(c, report, topics, i+1)
		reports = report // it repeats the steps that are still due
	}

	x.obey(c, reports)
	x.awaitProtection(c)
	x.noteCompared()
}

// checkFollowing requires that exactly the first topics follow, and that the report and the status name the others.
func (x *regions) checkFollowing(c *region, report string, topics []string, following int) {
	status, _ := x.run(c, "mirror status")
	for i, topic := range topics {
		follows := regexp.MustCompile(`(?m)^` + topic + ` +(mirroring|stopped) `).MatchString(status)
		if want := i < following; follows != want {
			x.violate("topics", "%s follows on the %s: %v, want %v", topic, c.name, follows, want)
		}

		line := "\n  topic " + topic + ": "
		if !follows && !(strings.Contains(report, line) && strings.Contains(status, line)) {
			x.violate("topics", "%s does not follow on the %s, and a report does not name it", topic, c.name)
		}
		if follows && strings.Contains(status, line+"the link's pattern") {
			x.violate("topics", "%s follows on the %s, but nothing waits for it", topic, c.name)
		}
	}
}

// failOverByTopic fails over each input topic, and then the rest of the link.
func (x *regions) failOverByTopic() {
	wait(x.ctx, linkSettleTime) // or each command might go back to another cut
	var reports string
	for _, topic := range inputTopics {
		reports += x.sendFailover(" --topics " + topic)
	}
	x.checkFailover(reports + x.sendFailover(""))
}

// promoteByTopic promotes each input topic that needs no step first, and then the rest of the link.
func (x *regions) promoteByTopic() {
	for _, topic := range inputTopics {
		if report, err := x.run(x.primary, promoteLine+" --topics "+topic); err == nil {
			x.obey(x.primary, report)
		}
	}
	x.promote()
}
