package recordage

// ExistingLag returns the part of a group's lag in a partition that is still in the log from start to end. Kafka's
// figure, which it takes, also counts the records that were deleted before the group read them.
// The commands, the web UI and the metrics all count by it.
func ExistingLag(kafkaLag, start, end int64) int64 {
	return min(kafkaLag, max(0, end-start))
}
