package membership

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// lineageFile holds the latest [wire.Lineage] that this broker established for each partition:
//
//	TOPIC PARTITION TOPIC_ID LEADER_EPOCH EPOCH OFFSET    one line each, the id in hex
//	crc32: 8 hex digits
//
// A lineage stays true, so an outdated or missing file only gives an election less evidence.
const lineageFile = ".barnabas_lineages"

type lineageKey struct {
	wire.TopicPartition
	topicID wire.UUID
}

type lineages struct {
	unsaved chan struct{} // capacity 1
	mu      struct {
		sync.Mutex // a leaf, never held over I/O
		all        map[lineageKey]wire.Lineage
	}
}

func newLineages() *lineages {
	l := &lineages{unsaved: make(chan struct{}, 1)}
	l.mu.all = map[lineageKey]wire.Lineage{}
	return l
}

// Lineage returns the lineage recorded for a partition, or zero.
func (m *Member) Lineage(tp wire.TopicPartition, topicID wire.UUID) wire.Lineage {
	m.lineages.mu.Lock()
	defer m.lineages.mu.Unlock()
	return m.lineages.mu.all[lineageKey{tp, topicID}]
}

// RecordLineage has a lineage saved. It does not block.
func (m *Member) RecordLineage(tp wire.TopicPartition, topicID wire.UUID, l wire.Lineage) {
	if topicID.IsZero() {
		return // it could be applied to a later topic of the same name
	}
	m.lineages.mu.Lock()
	defer m.lineages.mu.Unlock()
	m.lineages.mu.all[lineageKey{tp, topicID}] = l
	select {
	case m.lineages.unsaved <- struct{}{}:
	default:
	}
}

// SaveLineages writes the recorded lineages until ctx ends.
func (m *Member) SaveLineages(ctx context.Context) {
	for ctx.Err() == nil || len(m.lineages.unsaved) > 0 {
		select {
		case <-m.lineages.unsaved:
			m.saveLineages()
		case <-ctx.Done():
		}
	}
}

// saveLineages also forgets the logs that are gone.
func (m *Member) saveLineages() {
	m.lineages.mu.Lock()
	all := maps.Clone(m.lineages.mu.all)
	m.lineages.mu.Unlock()
	var lines []string
	for k, l := range all {
		if log, ok := m.logs.Log(k.TopicPartition); ok && log.TopicID() == k.topicID {
			lines = append(lines, fmt.Sprintf("%s %d %x %d %d %d\n", k.Topic, k.Partition, k.topicID[:], l.LeaderEpoch, l.Epoch, l.Offset))
			continue
		}
		m.lineages.mu.Lock()
		delete(m.lineages.mu.all, k)
		m.lineages.mu.Unlock()
	}
	slices.Sort(lines)
	path := filepath.Join(m.sessionDir(), lineageFile)
	if err := vfs.WriteFileAtomic(m.o.FS, path, vfs.AppendChecksum([]byte(strings.Join(lines, ""))), 0o644, true); err != nil {
		m.log.Warn("saving the list of superseded leader epochs failed", "file", path, "err", err)
	}
}

func (m *Member) loadLineages() {
	path := filepath.Join(m.sessionDir(), lineageFile)
	data, err := vfs.ReadFile(m.o.FS, path, 256<<20)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var all map[lineageKey]wire.Lineage
	if err == nil {
		all, err = decodeLineages(data)
	}
	if err != nil {
		m.log.Warn("ignoring unreadable list of superseded leader epochs", "file", path, "err", err)
		return
	}
	m.lineages.mu.Lock()
	defer m.lineages.mu.Unlock()
	m.lineages.mu.all = all
}

func decodeLineages(data []byte) (map[lineageKey]wire.Lineage, error) {
	text, err := vfs.VerifyChecksum(data)
	if err != nil {
		return nil, err
	}
	all := map[lineageKey]wire.Lineage{}
	for line := range strings.Lines(string(text)) {
		var k lineageKey
		var l wire.Lineage
		var id []byte
		if _, err := fmt.Sscanf(line, "%s %d %x %d %d %d", &k.Topic, &k.Partition, &id, &l.LeaderEpoch, &l.Epoch, &l.Offset); err != nil {
			return nil, err
		}
		copy(k.topicID[:], id)
		all[k] = l
	}
	return all, nil
}
