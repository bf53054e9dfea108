// Package storage stores a broker's partitions in Kafka's on-disk format, so that
// Apache Kafka and Barnabas can open each other's log directories.
//
// # Ownership
//
// A [Manager] owns the log directories: their locks, meta.properties, the
// checkpoints, and one [Log] per partition. A Log owns a partition directory: its
// segments and indexes, producer state, leader epochs and offsets.
//
// The packages below this one know no Log. These each own a part of the state of a log or log
// directory. docs/internals/storage.md shows how they fit together, and how to add a file.
//
//	seglist        the segments, start and end that readers see
//	partdir        a partition's directory: changes to its entries, and their fsyncs
//	snapshot       the files of producer snapshots
//	rollmark       the mark that lets a log roll without an fsync
//	redo           the file through which logs share an fsync, and its markers
//	gather         when logs gather batches instead
//	listing        writing the manifest and its journal
//	disk           whether a log directory is online, and how it is synced
//	space          its free space
//	removal        the files that wait for their deletion
//
// These have the formats and algorithms:
//
//	layout         the names of files and directories
//	manifest       what a partition directory should contain, and the plan if it differs
//	segment        one segment: its files, indexes, reads and verification
//	metafile       meta.properties and partition.metadata
//	checkpoint     offset checkpoints
//	leaderepoch    the leader epoch cache
//	producerstate  producers and their snapshots
//	txnindex       the codec of transaction indexes
//	compact        the cleaner's offset map and filter
//	setaside       the files of truncated records
//	throttle       rate limits of background I/O
//	worklist       generic queues, which pass logs to background goroutines
//
// The package does not validate or convert records (package record does), knows
// nothing of replicas, and does not compute the high watermark.
//
// # Files
//
// The source files, by job. internal/lint/lists keeps this list complete.
//
//	main types         manager.go logdir.go log.go options.go errors.go stats.go keeper_dir.go
//	appending          append.go append_wait.go roll_without_fsync.go
//	reading            read.go read_ahead.go read_budget.go read_verify.go search.go
//	flushing           flush.go flush_quiet.go fsync_before_ack.go fsync_flags.go commit.go writeback.go
//	                   first_indexes.go
//	shared fsyncs      redo_file.go redo_write.go redo_log.go redo_replay.go redo_erase.go
//	                   gather.go
//	periodic work      background.go
//	loading            load.go loader.go recover.go lastbatch.go spans_import.go
//	restarts and loss  previous_run.go pagecache.go listed_logs.go
//	the manifest       manifest_load.go manifest_save.go
//	leader epochs      epochs.go epochs_load.go
//	producers          load_producers.go producers_backfill.go producers_query.go replay_missed.go
//	transactions       transactions_sync.go last_marker.go
//	topic ids          topicid.go
//	truncation         truncate.go setaside.go
//	retention          retention.go retention_policy.go retention_trim.go retention_verify.go
//	                   retention_roll.go retention_excess.go retention_arrival.go retention_undated.go
//	                   start_save.go tiered.go
//	compaction         cleaner.go cleaner_run.go cleaner_copy.go compaction_offsets.go tombstones.go
//	limits on cleanup  cleanup_hold.go stale_config.go future_timestamp.go
//	finding damage     damage.go removed.go scrub.go scrub_aborts.go scrub_indexes.go scrub_txnindex.go
//	repair             repair.go repair_aborts.go repair_commit.go repair_compacted.go repair_markers.go
//	                   repair_producers.go repair_skip.go
//	kept files         quarantine.go stray.go kept_file_counts.go
//	disk space         space.go nospace.go transient_bytes.go
//	several disks      placement.go move.go move_promote.go move_stranded.go duplicate_dirs.go
//
// # Locks
//
// Log.mu is the append lock. It is held over one write to the page cache, and never
// over an fsync, roll, open or read: those set Log.mu.busy to block appends, release
// the lock for the I/O, and reacquire it. Readers take no lock: they use the published
// segment list and the tail (end offset and positions, a seqlock). A reader whose
// segment has disappeared waits for maintenance and retries.
//
// Log.maintenance (loading, fsync, truncation, deletion), Manager.changing (creating
// and deleting logs) and logDir.checkpoints (checkpoint files) serialize slow work and
// are held over its I/O. Appends to and reads of a loaded log do not take them, except
// for the fsyncs of flush.messages, of transactions and of a new topic id. A roll waits for an fsync only in
// a replicated or fsynced log that has no mark, or over a gap (roll_without_fsync.go). Manager.mu guards
// the table of logs and is never held over I/O.
//
// Order: Manager.changing, Log.flusher, Log.maintenance (of a log, then of its copy),
// the locks of partdir.Dir and disk.Disk, logDir.checkpoints, Manager.mu, segment.Index.Check,
// Log.mu, then the leaves (those of the other packages below), which call nothing.
// Log.replacing, held while a repair swaps in a whole-log copy, also precedes Log.maintenance.
//
// # Invariants
//
// Code and tests cite these by number, so a new one takes the next free number under its subject.
//
// Appends and reads:
//
//  1. Offsets only increase, and a batch is published to readers after all of its
//     bytes are in the page cache.
//  2. A failed or short write is truncated before the next append. If that fails too,
//     the directory goes offline.
//  7. Indexes are hints: a lookup that does not land on a batch rebuilds them. The
//     durable time index covers the log up to the recovery point. Beyond that point the
//     files may index records that a power loss has dropped; see first_indexes.go.
//  8. A Slice stays readable until it is released, even if its segment is deleted.
//  35. A read verifies nothing unless it returns records or skips a gap. A SpanBudget postpones
//     a read with its checks, and never omits a check.
//  40. A check ahead of the reads reports no damage. It replaces only a consumer's pass over the span, and only
//     if it is fresh and the span has not changed since it began; see read_ahead.go.
//
// Fsyncs:
//
//  3. A failed fsync, writeback or close takes the directory offline and is never
//     retried. No fsync of a segment that overlapped it counts.
//  4. The recovery point never passes the synced records with their topic id, epochs
//     and indexes. After a truncation it is lowered durably before the log grows
//     again. Nothing that a crash can restore (a removed snapshot, a renamed segment,
//     a truncated tail) is below it.
//  10. Two offsets describe durability: FlushedOffset covers records (flush.messages
//     waits for it), RecoveryPoint also their indexes and epochs (recovery trusts it).
//  20. A power loss leaves a prefix of a replicated or fsynced log: a segment is synced before
//     the next one is created, unless the log's mark lets recovery recognize the gap.
//  31. With log.flush.transactions, CommitEnd passes a transactional batch, a marker or a batch of
//     __transaction_state only once it is fsynced, and only WriteFollower or DeferSync returns before that.
//  32. A directory has a flag of package checkpoint only while it holds for all that the directory
//     has served or inherited.
//  45. After a crash, no fsynced record depends on a name or topic id that the previous run has left unsynced.
//  50. Where all logs fsync each record, the high watermark checkpoint lists a log from before its first record,
//     and only once its directory is durable.
//
// The redo file:
//
//  46. Beyond the flushed offset, CommitEnd counts only durable entries of the redo file. They continue the
//     fsynced bytes of one segment without a hole, and are overwritten only after its next fsync.
//  47. Before anything but an append changes that segment or its directory, the log is fsynced and its
//     marker durably replaced. An entry whose write overlaps that does not count.
//  48. The checkpoint has the flag of the redo file from before its first entry until all are durable in
//     their segments. No log is loaded between a crash and then.
//  49. A redo file is removed only once each record of a partition that is still here, or should be, is durable
//     in its segment or in a held set-aside file.
//
// Shutdown, startup and recovery:
//
//  5. Recovery truncates nothing that is listed or below the recovery point. From there on
//     it truncates at the first corrupt batch and quarantines the removed bytes. Only on a
//     full disk does it remove held bytes without a copy.
//  6. .kafka_cleanshutdown is removed before any log is loaded, and written only by a
//     clean shutdown after a successful startup.
//  9. Startup cost after a clean shutdown does not grow with the stored data: a log is
//     loaded on first use, and its end offset is known before that.
//  11. Nothing is written for an unchanged log. After a clean shutdown, a directory
//     without a producer snapshot had no producers. Epochs without records are not
//     stored, except by invariant 38.
//  19. A recovery that is interrupted is repeated with the same checks and leaves no
//     gap: the boot id is written last, and segments are removed from the end.
//  22. After recovery, transaction indexes list only aborts whose markers are in the log.
//  23. Unsynced writes of the previous run are trusted only in the same boot and mount,
//     and if that run saw no I/O error.
//
// The manifest:
//
//  25. The manifest lists only durable bytes, which leave it durably before they are
//     removed. If it cannot be written, the ownership marker is removed instead.
//  30. Beside a journal, the manifest's file lists no segment that was removed or replaced,
//     and no damage is saved to a journal. Release 0.4.0 reads only that file.
//
// Truncation and leader epochs:
//
//  14. After a truncation no entry of the epochs starts at or beyond the log end, even if no record
//     was removed. A leader would consider such a follower divergent forever.
//  17. Truncated records at or above the log start offset are durable in a set-aside
//     file before they leave the log.
//  28. A truncation is durable before the log grows again.
//  38. A deletion that empties a log saves the epoch of its last record, in the same write of the
//     manifest. Loading takes that epoch from nowhere else; see epochs.go and epochs_load.go.
//
// Retention and deletion:
//
//  15. Before segments are deleted, a producer snapshot at the base of the first
//     remaining one is durable, unless there is no disk space for it.
//  24. While topic configs cannot be confirmed, nothing is deleted until disk space is low.
//  29. Only retention, compaction and DeleteRecords delete records; see quarantine.go.
//  33. Retention neither deletes a record above the high watermark nor raises that. To free the
//     rest of its segment, it first makes a copy of those records durable; see retention_trim.go.
//  34. A deletion takes no lasting space: a trim removes the segment that it has copied from.
//  39. A deletion of records is confirmed only as far as SavedStart.
//  41. Where the retention check rolls segments, none expires before the last stable offset has passed
//     it, or within Options.BackupLag of its last write, unless space is low; see retention_roll.go.
//
// Compaction:
//
//  12. The cleaner's output and its directory entries are durable before the first
//     source segment is renamed. No crash loses a record that compaction retains.
//  18. The cleaner removes a tombstone or transaction marker only after
//     Options.MayExpireTombstones has confirmed that every online replica has it.
//  21. Log.Compaction is durable before the log lacks a tombstone or marker that it
//     covers, whether the cleaner removes it or a leader's has. It changes between the
//     last read of a record and the removal of one that the record needs (tombstones.go).
//
// Damage and repair:
//
//  16. A read error is not corruption: nothing is rebuilt from a partly read file, or
//     truncated at the error. Sectors that keep failing are Damage.
//  26. A read never skips Damage, and a damaged log is neither compacted nor moved.
//     Damage ends only by a repair, an accepted loss, truncation or deletion, or
//     when no peer has a missing prefix (repair_skip.go).
//  27. No value without a checksum deletes records, or decides a truncation or a
//     transaction's outcome, unless a second copy or the batches confirm it.
//  37. A replay misses only batches that are Damage, and those are replayed before they are served
//     again; see replay_missed.go.
//  44. A repair that makes a log whole also corrects what a replay of that segment has left in the producer
//     state, unless the new segment lacks purged batches; see repair_producers.go.
//
// Directories and moves:
//
//  13. A log that moves between directories is always complete in one of them, also
//     after a crash. The copy is durable before it replaces the original.
//  36. Under a marked throttle, a move between directories ends at any write rate.
//  42. A directory belongs to the log whose name it has exactly, also on a disk that ignores case.
//  43. No log has a directory that holds the embedded ZooKeeper's data; see keeper_dir.go.
package storage
