// Package layout names the files of a log directory. It holds no state. The formats are
// described in docs/internals/formats and next to their codecs:
//
//	<log dir>/.lock                                     held while the directory is in use
//	<log dir>/meta.properties                           which broker of which cluster this is
//	<log dir>/.kafka_cleanshutdown                      present after a clean shutdown only
//	<log dir>/.barnabas_boot_id                         boot id and mount id of the last startup
//	<log dir>/.barnabas_scrub                           the scrubber's progress
//	<log dir>/.barnabas_synced_logs                     logs that fsync each record first
//	<log dir>/.barnabas_redo_v2                         copies of appends that share an fsync
//	<log dir>/replication-offset-checkpoint             high watermarks
//	<log dir>/recovery-point-offset-checkpoint          recovery points
//	<log dir>/log-start-offset-checkpoint               log start offsets raised by DeleteRecords
//	<log dir>/cleaner-offset-checkpoint                 first dirty offsets
//	<log dir>/set-aside.topic-P.<ms>.<offsets>.records  truncated records, see SetAsideFile
//	<log dir>/topic-P/00000000000000000000.log          batches, as clients sent them
//	<log dir>/topic-P/00000000000000000000.index        offset -> position, sparse
//	<log dir>/topic-P/00000000000000000000.timeindex    time -> offset, sparse
//	<log dir>/topic-P/00000000000000000000.txnindex     aborted transactions
//	<log dir>/topic-P/00000000000000000000.snapshot     producers up to this offset
//	<log dir>/topic-P/leader-epoch-checkpoint           epoch -> first offset
//	<log dir>/topic-P/partition.metadata                the topic's id
//	<log dir>/topic-P/00000000000000000000.log.7.cut    quarantined bytes, see quarantine.go
//	<log dir>/topic-P/barnabas.manifest                 what the directory should contain
//	<log dir>/topic-P/barnabas-owner.<id>.deleted       the manifest is current
//	<log dir>/topic-P/barnabas-owner-journal.<id>.deleted  in its place: the manifest's changes
//	<log dir>/topic-P/barnabas-redo.<id>                the copies with this id belong to these segments
//	<log dir>/topic-P/.barnabas_unsynced.<offset>       rolls above this offset did not wait for an fsync
//	<log dir>/topic-P/.barnabas_compaction              what compaction has removed
//	<log dir>/topic-P/.barnabas_successor               created while another log directory was offline
//	<log dir>/topic-P/.barnabas_copy                    marks a future log being promoted, see promote
//	<log dir>/topic-P.<32 hex digits>-delete            a deleted partition awaiting removal
//	<log dir>/topic-P.<32 hex digits>-future            a future log, see move
package layout
