package znode

import "encoding/json"

// Our own znodes for backups and restores.
const (
	// BackupPath holds a Backup.
	BackupPath = "/barnabas_backup"
	// Restores has a Restore for each link that restores.
	Restores = "/barnabas_restore/links"
	// RestoreGaps has a child for each link that has skipped objects, whose children hold the Gaps of
	// one TOPIC-PARTITION each.
	RestoreGaps = "/barnabas_restore/gaps"
	// PausedTopics has, for each restored topic, the configs that wait for the operator, as
	// EncodeConfig writes them. An empty value stands for the default. A retention config leaves it
	// when an operator sets or deletes that config.
	PausedTopics = "/barnabas_restore/paused"
)

// Backup names the cluster's backup, and the store in which it has been marked.
type Backup struct {
	Name     string `json:"name"`
	Location string `json:"location,omitempty"`
	// Seq is the latest snapshot that was begun, by the processes in Writers.
	Seq     int64    `json:"seq,omitempty"`
	Writers []string `json:"writers,omitempty"`
	// Base is the snapshot on which Seq builds. Announced has the highest number that each process has
	// been given, unless that is below Base. Release 0.4.0 drops both.
	Base      int64            `json:"base,omitempty"`
	Announced map[string]int64 `json:"announced,omitempty"`
}

// Encode returns the data of BackupPath.
func (b Backup) Encode() []byte {
	data, _ := json.Marshal(b) // cannot fail for this type
	return data
}

// DecodeBackup reads the data of BackupPath.
func DecodeBackup(data []byte) (b Backup, err error) {
	err = json.Unmarshal(data, &b)
	return b, err
}

// Restore says what a restore reads.
type Restore struct {
	Backup   string `json:"backup"`
	Snapshot int64  `json:"snapshot"`
	TopicID  string `json:"topic_id,omitempty"` // empty for a whole cluster
	As       string `json:"as,omitempty"`       // the topic's name here
	Removed  bool   `json:"removed,omitempty"`  // records below the log start offset are included
	From     bool   `json:"from,omitempty"`     // the command names the store, and not the brokers' properties

	Tiered bool `json:"tiered,omitempty"` // tiered topics are tiered while they are filled

	// Pins are the original's defaults that become overrides, since this cluster's differ. It is nil
	// if a release before 0.8.0 has written the znode.
	Pins map[string]string `json:"pinned_defaults,omitzero"`

	StartedBy string `json:"started_by,omitempty"` // the run of the command that started it
	StartedMs int64  `json:"started_ms,omitempty"`

	Cut  bool     `json:"cut,omitempty"`  // the partitions end at the snapshot's cut
	Omit []string `json:"omit,omitempty"` // the ids of deleted topics whose records have expired

	SkipBad bool     `json:"skip_bad,omitempty"` // missing and corrupt objects become gaps
	Gaps    []string `json:"gaps,omitempty"`     // once it has finished, those and what else is missing

	ActiveGroups []string `json:"active_groups,omitempty"` // those that had members when it finished

	Selection  string   `json:"selection"` // the options that chose the above
	Brokers    int      `json:"brokers"`   // those alive at the start
	Warnings   []string `json:"warnings,omitempty"`
	Links      []string `json:"links,omitempty"`       // the mirror links that it brought back
	Schemas    []string `json:"schemas,omitempty"`     // sentences about the subjects of a single topic
	FinishedBy string   `json:"finished_by,omitempty"` // the run of the command that got the final report
}

// Encode returns the data of a child of Restores.
func (r Restore) Encode() []byte {
	data, _ := json.Marshal(r) // cannot fail for this type
	return data
}

// DecodeRestore reads the data of a child of Restores.
func DecodeRestore(data []byte) (r Restore, err error) {
	err = json.Unmarshal(data, &r)
	return r, err
}

// Gap is the offsets [First, End) of a partition, which a restore has skipped.
type Gap struct {
	First   int64             `json:"first"`
	End     int64             `json:"end"`
	Aborted []OpenTransaction `json:"aborted,omitempty"`
	Denied  string            `json:"denied,omitempty"` // the store's error, if the object may be intact
}

// OpenTransaction has all that the abort marker of a transaction needs.
type OpenTransaction struct {
	ProducerID       int64 `json:"producer_id"`
	Epoch            int16 `json:"epoch"`
	CoordinatorEpoch int32 `json:"coordinator_epoch"`
	FirstOffset      int64 `json:"first_offset"`
	Timestamp        int64 `json:"timestamp"`
}

// EncodeGaps returns the data of a partition's znode below RestoreGaps.
func EncodeGaps(gaps []Gap) []byte {
	data, _ := json.Marshal(gaps) // cannot fail for this type
	return data
}

// DecodeGaps reads what EncodeGaps returns.
func DecodeGaps(data []byte) (gaps []Gap, err error) {
	err = json.Unmarshal(data, &gaps)
	return gaps, err
}
