package config

// The properties of topics. The name in as is the broker property that holds
// the default (LogConfig, ServerTopicConfigSynonyms). Mirroring, backup and apply
// derive their lists from links and governs (topic_roles.go).
var topicDefinitions = []Definition{
	def("cleanup.policy", TypeList, "delete", oneOf("compact", "delete"), Medium, ClusterWide,
		"Cleanup policy: delete, compact, or both.").as("log.cleanup.policy").
		links(CopyEffective).governs(CleanupPolicy),
	def("compression.gzip.level", TypeInt, "-1", gzipLevel, Medium, ClusterWide,
		"Compression level for gzip; -1 is the codec's default.").as("compression.gzip.level").
		links(CopyOverride),
	def("compression.lz4.level", TypeInt, "9", between(1, 17), Medium, ClusterWide,
		"Compression level for lz4.").as("compression.lz4.level").
		links(CopyOverride),
	def("compression.type", TypeString, "producer", oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"), Medium, ClusterWide,
		"Compression codec of stored batches; producer keeps the producer's codec.").as("compression.type").
		links(CopyOverride),
	def("compression.zstd.level", TypeInt, "3", between(-131072, 22), Medium, ClusterWide,
		"Compression level for zstd.").as("compression.zstd.level").
		links(CopyOverride),
	def("delete.retention.ms", TypeLong, "86400000", atLeast(0), Medium, ClusterWide,
		"Minimum time for which a compacted topic retains tombstones.").as("log.cleaner.delete.retention.ms").
		links(CopyEffective).governs(Compaction),
	def("file.delete.delay.ms", TypeLong, "60000", atLeast(0), Medium, ClusterWide,
		"Delay before the files of a deleted segment are removed.").as("log.segment.delete.delay.ms").
		links(CopyOverride),
	def("flush.messages", TypeLong, "9223372036854775807", atLeast(1), Medium, ClusterWide,
		"Number of records appended to a partition before an fsync.").as("log.flush.interval.messages").
		links(CopyOverride),
	def("flush.ms", TypeLong, "9223372036854775807", atLeast(0), Medium, ClusterWide,
		"Maximum time between an append and its fsync.").as("log.flush.interval.ms").
		links(CopyOverride),
	def("follower.replication.throttled.replicas", TypeList, "", throttledReplicas, Medium, ClusterWide,
		"Replicas throttled on the follower side, as partition:broker, or * for all.").
		links(CopyNever),
	def("index.interval.bytes", TypeInt, "4096", atLeast(0), Medium, ClusterWide,
		"Bytes of log between offset index entries.").as("log.index.interval.bytes").
		links(CopyOverride),
	def("leader.replication.throttled.replicas", TypeList, "", throttledReplicas, Medium, ClusterWide,
		"Replicas throttled on the leader side, as partition:broker, or * for all.").
		links(CopyNever),
	def("local.retention.bytes", TypeLong, "-2", atLeast(-2), Medium, ClusterWide, localBytesDoc).as("log.local.retention.bytes").
		links(CopyNever).governs(LocalRetention),
	def("local.retention.ms", TypeLong, "-2", atLeast(-2), Medium, ClusterWide, localMsDoc).as("log.local.retention.ms").
		links(CopyNever).governs(LocalRetention),
	def("max.compaction.lag.ms", TypeLong, "9223372036854775807", atLeast(1), Medium, ClusterWide,
		"Maximum time before a record becomes eligible for compaction.").as("log.cleaner.max.compaction.lag.ms").
		links(CopyEffective).governs(Compaction),
	def("max.message.bytes", TypeInt, "1048588", atLeast(0), Medium, ClusterWide,
		"Maximum size of a record batch, after compression.").as("message.max.bytes").
		links(CopyEffective),
	def("message.downconversion.enable", TypeBoolean, "true", anything, Low, ClusterWide,
		"Whether records are converted to an older format for clients that need it.").as("log.message.downconversion.enable").
		links(CopyOverride),
	def("message.format.version", TypeString, "3.0-IV1", metadataVersion, Medium, ClusterWide,
		"Leaders always store message format v2 and down-convert for old consumers.").unused().as("log.message.format.version").
		links(CopyNever),
	def("message.timestamp.after.max.ms", TypeLong, "9223372036854775807", atLeast(0), Medium, ClusterWide,
		"Maximum time by which a record's timestamp may be ahead of the broker's clock.").as("log.message.timestamp.after.max.ms").
		links(CopyOverride),
	def("message.timestamp.before.max.ms", TypeLong, "9223372036854775807", atLeast(0), Medium, ClusterWide,
		"Maximum time by which a record's timestamp may be behind the broker's clock.").as("log.message.timestamp.before.max.ms").
		links(CopyOverride),
	def("message.timestamp.difference.max.ms", TypeLong, "9223372036854775807", atLeast(0), Medium, ClusterWide,
		"Deprecated: default of the two timestamp limits, before and after.").as("log.message.timestamp.difference.max.ms").
		links(CopyOverride),
	def("message.timestamp.type", TypeString, "CreateTime", oneOf("CreateTime", "LogAppendTime"), Medium, ClusterWide,
		"Whether records carry the producer's timestamp or the append time.").as("log.message.timestamp.type").
		links(CopyEffective),
	def("min.cleanable.dirty.ratio", TypeDouble, "0.5", between(0, 1), Medium, ClusterWide,
		"Minimum dirty ratio at which a log is compacted.").as("log.cleaner.min.cleanable.ratio").
		links(CopyOverride).governs(Compaction),
	def("min.compaction.lag.ms", TypeLong, "0", atLeast(0), Medium, ClusterWide,
		"Minimum time for which a record stays uncompacted.").as("log.cleaner.min.compaction.lag.ms").
		links(CopyEffective).governs(Compaction),
	def("min.insync.replicas", TypeInt, "1", atLeast(1), Medium, ClusterWide,
		"Minimum ISR size for a write with acks=all.").as("min.insync.replicas").
		links(CopyOverride),
	def("preallocate", TypeBoolean, "false", anything, Medium, ClusterWide,
		"Whether disk space for a new segment is preallocated.").as("log.preallocate").
		links(CopyOverride),
	def("remote.log.copy.disable", TypeBoolean, "false", anything, Medium, ClusterWide,
		"Stops uploads; remote records stay readable until they expire.").
		links(CopyNever),
	def("remote.log.delete.on.disable", TypeBoolean, "false", anything, Medium, ClusterWide,
		"Allows turning remote.storage.enable off, which deletes the remote records.").
		links(CopyNever),
	def("remote.storage.enable", TypeBoolean, "false", anything, Medium, ClusterWide,
		"Uploads closed segments to the remote store.").
		links(CopyNever),
	def("retention.bytes", TypeLong, "-1", anything, Medium, ClusterWide,
		"Maximum size of a partition before its oldest segments are deleted; -1 is unlimited.").as("log.retention.bytes").
		links(CopyEffective).governs(Retention),
	def("retention.ms", TypeLong, "604800000", atLeast(-1), Medium, ClusterWide,
		"Retention time; -1 is unlimited.").as("log.retention.ms").
		links(CopyEffective).governs(Retention),
	def("segment.bytes", TypeInt, "1073741824", atLeast(14), Medium, ClusterWide,
		"Size at which a segment is rolled.").as("log.segment.bytes").
		links(CopyOverride),
	def("segment.index.bytes", TypeInt, "10485760", atLeast(4), Medium, ClusterWide,
		"Maximum size of a segment's offset index.").as("log.index.size.max.bytes").
		links(CopyOverride),
	def("segment.jitter.ms", TypeLong, "0", atLeast(0), Medium, ClusterWide,
		"Maximum random jitter subtracted from the roll time.").as("log.roll.jitter.ms").
		links(CopyOverride),
	def("segment.ms", TypeLong, "604800000", atLeast(1), Medium, ClusterWide,
		"Maximum age before a segment is rolled.").as("log.roll.ms").
		links(CopyOverride),
	def("unclean.leader.election.enable", TypeBoolean, "false", anything, Medium, ClusterWide,
		"Whether an out-of-sync replica may be elected leader as a last resort, which can lose records.").as("unclean.leader.election.enable").
		links(CopyNever),
}
