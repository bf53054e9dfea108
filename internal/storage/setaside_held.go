package storage

import (
	"errors"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/setaside"
)

// HeldSetAside returns the set-aside files that wait for an operator. It does no I/O.
func (m *Manager) HeldSetAside() (files []layout.SetAsideFile) {
	for _, d := range m.dirs {
		files = append(files, d.setAside.Held()...)
	}
	return files
}

// ReleaseSetAside lets the held set-aside files of a topic expire, or those of all topics
// if it is "". It returns their number.
func (m *Manager) ReleaseSetAside(topic string) (released int, err error) {
	name := layout.ShortenTopic(topic, setaside.MaxTopic)
	var errs []error
	for _, d := range m.dirs {
		for _, f := range d.setAside.Held() {
			if topic != "" && f.Partition.Topic != topic && f.Partition.Topic != name {
				continue
			}
			if err := d.setAside.Release(d.FS(), f); err != nil {
				errs = append(errs, err)
				continue
			}
			released++
		}
	}
	return released, errors.Join(errs...)
}
