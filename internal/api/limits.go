package api

import (
	"runtime"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/admission"
)

// Limits bounds the resources that handlers use beyond a request's own memory.
// The zero value limits nothing and caches nothing.
type Limits struct {
	disks *admission.Disks
	// The runtime preempts goroutines, so without these gates every connection
	// could hold a codec's buffers at the same time.
	decompressions, conversions *admission.Gate
	converted                   *admission.Memory // down-converted records kept until they are sent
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
	}
}

// validate is record.Validate within the limit on decompressions, which also
// covers recompression.
func (l *Limits) validate(set []byte, o record.ValidateOptions) (record.Validated, error) {
	if !oneBatch(set) || record.Batch(set).Compressed() || o.Codec != record.ProducerCodec && o.Codec != record.None {
		l.decompressions.Enter()
		defer l.decompressions.Leave()
	}
	return record.Validate(set, o)
}
