package cut

import "barnabas/internal/protocol/topicname"

// IsPurge reports whether a copy can do without a partition's records below end, because they are of a
// repartition topic and its application has processed them. committed returns a group's offset there.
func IsPurge(topic string, end int64, committed func(group string) (offset int64, ok bool)) bool {
	if kind, _ := topicname.OfStreams(topic); kind != topicname.Repartition {
		return false
	}
	// The name begins with the application's group and a hyphen, and the group may have hyphens too.
	owned := false
	for i, c := range topic {
		if c != '-' {
			continue
		}
		offset, ok := committed(topic[:i])
		if ok && offset < end {
			return false
		}
		owned = owned || ok
	}
	return owned
}
