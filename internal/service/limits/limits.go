// Package limits divides the budgets of package admission among the work on records: decompression,
// conversion, reads and appends. It has no lock of its own.
package limits

import (
	"path/filepath"
	"runtime"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/sys/admission"
)

// Options are the arguments of [New].
type Options struct {
	Admission     *admission.Controller
	Disks         *admission.Disks
	LogDirs       []string
	MemoryLimit   int64 // of the process
	RequestMemory int64 // of all queued requests
}

// Limits bounds the resources that handlers use beyond a request's own memory.
// The zero value limits nothing and caches nothing.
type Limits struct {
	Disks *admission.Disks
	// The runtime preempts goroutines, so without these gates every connection
	// could hold a codec's buffers at the same time.
	Decompressions, Conversions *admission.Gate
	Converted                   *admission.Memory             // down-converted records kept until they are sent
	bufferLimit                 int                           // see record.ValidateOptions
	appends                     map[string]*admission.Appends // by log directory; nil if there is only one
}

// New derives the limits from the cores and the process's memory limit.
func New(o Options) Limits {
	const perCodec = 64 << 20 // of the memory limit, for each concurrent use of a codec
	codecs := int(max(2, min(4*int64(runtime.GOMAXPROCS(0)), o.MemoryLimit/perCodec)))
	return Limits{
		Disks:          o.Disks,
		Decompressions: o.Admission.Gate("decompressions", "", codecs),
		Conversions:    o.Admission.Gate("conversions", "", max(2, codecs/2)),
		Converted:      o.Admission.Memory("conversion_memory", min(o.MemoryLimit/16, 64<<20)),
		bufferLimit:    int(min(o.MemoryLimit/8, record.DefaultLimit*2)),
		appends:        divideAmongDirs(o),
	}
}

// Append is Partition.Append within the limit of the partition's log directory. A
// request with acks=0 is exempt, because its producer would not retry. frame is the
// memory of the request, which has frameSize bytes.
func (l *Limits) Append(p *replica.Partition, r storage.AppendRequest, acks int16, frame *admission.Claim, frameSize int) (storage.AppendInfo, error) {
	if l.appends != nil && acks != 0 {
		if dir := l.appends[filepath.Clean(p.Log().Dir())]; dir != nil {
			claim := new(admission.Claim)
			if !dir.Enter(claim, int64(frameSize)+requestOverhead) {
				return storage.AppendInfo{}, wire.KafkaStorageError
			}
			defer dir.Leave(claim)
			frame.EndOverdraft()
		}
	}
	return p.Append(r, acks == -1)
}

// requestOverhead approximates the smallest frame buffer.
const requestOverhead = 1 << 10

// Validate is record.Validate within the limit on decompressions, which also
// covers recompression. version is that of the Produce request, and now is in milliseconds.
func (l *Limits) Validate(set []byte, c *config.Topic, version int16, now int64) (record.Validated, error) {
	o := validateOptions(c, version, now)
	recompressed := o.Codec != record.ProducerCodec && o.Codec != record.None
	if !OneBatch(set) || record.Batch(set).Compressed() || recompressed {
		l.Decompressions.Enter()
		defer l.Decompressions.Leave()
	}
	o.BufferLimit = l.bufferLimit
	return record.Validate(set, o)
}

func validateOptions(c *config.Topic, version int16, now int64) record.ValidateOptions {
	o := record.ValidateOptions{
		Version: version, Now: now,
		Codec: record.Codec(c.Compression), Level: c.CompressionLevel,
		BeforeMaxMs: c.TimestampBeforeMaxMs, AfterMaxMs: c.TimestampAfterMaxMs,
		Compacted: c.Compact, MaxBatchBytes: max(1, int(c.MaxMessageBytes)), // 0 lets no batch in
	}
	if c.LogAppendTime {
		o.TimestampType = record.LogAppendTime
	}
	return o
}

// OneBatch reports whether a set is exactly one batch of format v2.
func OneBatch(set []byte) bool {
	n, err := record.EntrySize(set)
	return err == nil && n > 0 && n == len(set) && record.Batch(set).Magic() == 2
}

// divideAmongDirs gives several log directories equal shares of half of the request memory, so
// that one hung disk cannot hold all of it.
func divideAmongDirs(o Options) map[string]*admission.Appends {
	if len(o.LogDirs) < 2 {
		return nil
	}
	appends := map[string]*admission.Appends{}
	for _, dir := range o.LogDirs {
		appends[filepath.Clean(dir)] = o.Admission.Appends(dir, o.RequestMemory/int64(2*len(o.LogDirs)))
	}
	return appends
}
