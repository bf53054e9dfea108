package api

import (
	"path/filepath"
	"runtime"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/sys/admission"
)

// Limits bounds the resources that handlers use beyond a request's own memory.
// The zero value limits nothing and caches nothing.
type Limits struct {
	disks *admission.Disks
	// The runtime preempts goroutines, so without these gates every connection
	// could hold a codec's buffers at the same time.
	decompressions, conversions *admission.Gate
	converted                   *admission.Memory             // down-converted records kept until they are sent
	bufferLimit                 int                           // see record.ValidateOptions
	appends                     map[string]*admission.Appends // by log directory; nil if there is only one
}

// NewLimits derives the limits from the cores and the process's memory limit.
func NewLimits(c *admission.Controller, disks *admission.Disks, memoryLimit int64) Limits {
	const perCodec = 64 << 20 // of the memory limit, for each concurrent use of a codec
	codecs := int(max(2, min(4*int64(runtime.GOMAXPROCS(0)), memoryLimit/perCodec)))
	return Limits{
		disks:          disks,
		decompressions: c.Gate("decompressions", "", codecs),
		conversions:    c.Gate("conversions", "", max(2, codecs/2)),
		converted:      c.Memory("conversion_memory", min(memoryLimit/16, 64<<20)),
		bufferLimit:    int(min(memoryLimit/8, record.DefaultLimit*2)),
	}
}

// IsolateDirs divides half of the request memory among several log directories.
func (l *Limits) IsolateDirs(c *admission.Controller, dirs []string, requestMemory int64) {
	if len(dirs) < 2 {
		return
	}
	l.appends = map[string]*admission.Appends{}
	for _, dir := range dirs {
		l.appends[filepath.Clean(dir)] = c.Appends(dir, requestMemory/int64(2*len(dirs)))
	}
}

// append is Partition.Append within the limit of the partition's log directory. A
// request with acks=0 is exempt, because its producer would not retry.
func (l *Limits) append(q *Request, p *replica.Partition, r storage.AppendRequest, acks int16) (storage.AppendInfo, error) {
	if l.appends != nil && acks != 0 {
		if dir := l.appends[filepath.Clean(p.Log().Dir())]; dir != nil {
			claim := new(admission.Claim)
			if !dir.Enter(claim, int64(len(q.Body))+requestOverhead) {
				return storage.AppendInfo{}, wire.KafkaStorageError
			}
			defer dir.Leave(claim)
			q.Claim.EndOverdraft()
		}
	}
	return p.Append(r, acks == -1)
}

// requestOverhead approximates the smallest frame buffer.
const requestOverhead = 1 << 10

// validate is record.Validate within the limit on decompressions, which also
// covers recompression.
func (l *Limits) validate(set []byte, o record.ValidateOptions) (record.Validated, error) {
	if !oneBatch(set) || record.Batch(set).Compressed() || o.Codec != record.ProducerCodec && o.Codec != record.None {
		l.decompressions.Enter()
		defer l.decompressions.Leave()
	}
	o.BufferLimit = l.bufferLimit
	return record.Validate(set, o)
}
