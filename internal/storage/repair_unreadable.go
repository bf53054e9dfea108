package storage

// retryUnreadable inspects again the segments whose I/O errors were transient.
func (rp *repairer) retryUnreadable() {
	for _, s := range rp.log.segments.All() {
		d := s.Damage.Load()
		if d == nil || len(d.Unreadable) == 0 {
			continue
		}
		if ref, err := s.File.Acquire(); err == nil {
			_, err = ref.File.ReadAt(make([]byte, 1), d.Unreadable[0].Pos)
			if ref.Release(); err == nil {
				_ = rp.log.inspect(s.Base) // the damage stays
			}
		}
	}
}
