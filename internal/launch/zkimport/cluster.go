package zkimport

import (
	"fmt"
	"path"
	"strings"
	"time"

	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
)

// cluster is a Kafka cluster in a tree.
type cluster struct {
	chroot     string
	id         string
	topics     []string
	brokers    []string // those that are registered
	lastChange time.Time
}

// findClusters returns the clusters at and below a path.
func findClusters(st *keeper.State, root string) (found []cluster) {
	children := st.Children(root)
	if len(children) == 0 {
		return nil
	}
	id, err := znode.DecodeClusterID(st.Data(path.Join(root, znode.ClusterIDPath)))
	if err == nil {
		found = append(found, cluster{
			chroot:     root,
			id:         id,
			topics:     st.Children(path.Join(root, znode.Topics)),
			brokers:    st.Children(path.Join(root, znode.BrokerIDs)),
			lastChange: st.LastChange(root),
		})
	}
	for _, child := range children {
		found = append(found, findClusters(st, path.Join(root, child))...)
	}
	return found
}

func (c cluster) String() string {
	const examples = 10
	var topics string
	switch count := len(c.topics); {
	case count == 0:
		topics = "no topic"
	case count == 1:
		topics = "1 topic: " + c.topics[0]
	case count <= examples:
		topics = fmt.Sprintf("%d topics: %s", count, strings.Join(c.topics, ", "))
	default:
		topics = fmt.Sprintf("%d topics: %s and others", count, strings.Join(c.topics[:examples], ", "))
	}
	return fmt.Sprintf("cluster %s at %s, last changed at %s, with %s", c.id, c.chroot, c.lastChange.UTC().Format(time.RFC3339), topics)
}
