package memory

// Peek returns an object's content or nil, whatever the faults. The caller must not modify it.
func (s *Store) Peek(key string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.objects[key].data
}
