package mirror

import (
	"encoding/json"
	"fmt"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
)

// safePartitions is how many partitions a topic's znode has room for after a failover. Each takes from 50
// bytes when it is empty to 105 with offsets of 12 digits, and the aborted transactions need the rest.
const safePartitions = 6000

// findTooLarge warns of the topics that may not fit when they fail over. It goes by the number of
// partitions, so that the warning comes before their offsets have grown.
func findTooLarge(status LinkStatus) (list []problem.Problem) {
	for _, t := range status.Topics {
		copying := t.State != Finishing && t.State != Finished
		if status.Kind != KafkaKind || !copying || len(t.Partitions) <= safePartitions {
			continue
		}
		cause := fmt.Sprintf("link %s copies topic %s, but may be unable to fail it over: it has %d partitions, and its znode is only sure to hold %d",
			status.Name, t.Name, len(t.Partitions), safePartitions)
		list = append(list, topicTooLarge.New(problem.Topic(t.Name), cause, problem.Remedy{
			Text: "Split the topic at the source. Until then, plan to fail over the other topics with --topics.",
		}))
	}
	return list
}

// checkCanFinish rejects the end of the copying of topics if one of them has more than safePartitions, and their
// offsets would not fit into its znode. Otherwise the write that ends the copying could succeed and the one that
// makes the topic writable fail, so it would stay read-only for good.
func (m *Manager) checkCanFinish(next *state.Tree, topics []string, reports plan.Reports) error {
	for _, name := range topics {
		t := next.Topics[name]
		count := m.partitionCount(name, t)
		if count > safePartitions && finishedSize(name, t, count, reports) > maxTransaction {
			return fmt.Errorf("topic %s cannot become writable: the offsets of its %d partitions exceed the %d bytes of its znode. "+
				"The link still copies all topics; name the others with --topics, or delete this one here", name, count, maxTransaction)
		}
	}
	return nil
}

// finishedSize estimates the bytes of the write that makes a topic writable. It takes unknown offsets for 0
// and leaves out aborted transactions, since too high an estimate would prevent a failover that works.
func finishedSize(name string, t state.TopicNode, partitions int32, reports plan.Reports) int {
	t = t.Finish()
	t.Starts = nil
	t.Ends = nil
	t.Copied = map[int32]int64{}
	for index := range partitions {
		r := reports[wire.TopicPartition{Topic: name, Partition: index}]
		t.Starts = append(t.Starts, max(r.Start, 0))
		t.Ends = append(t.Ends, max(r.End, 0))
		t.Copied[index] = max(r.End, 0)
	}

	data, _ := json.Marshal(t) // cannot fail for this type
	return writeOverhead + len(data)
}
