package acl

import "barnabas/internal/protocol/wire"

// TooLong reports whether no request or response can carry the ACL. Such a one may be stored
// already, and is then enforced like any other.
func (b Binding) TooLong() bool {
	return max(len(b.Pattern.Name), len(b.Entry.Principal), len(b.Entry.Host)) > wire.MaxString
}

// TooLong returns the ACLs for which [Binding.TooLong] holds, in no particular order. It searches only if there is one.
func (p *Policy) TooLong() (found []Binding) {
	if p.tooLong == 0 {
		return nil
	}
	for pattern, list := range p.Lists() {
		found = append(found, list.tooLong(pattern)...)
	}
	return found
}

func (l List) tooLong(p Pattern) (found []Binding) {
	for _, e := range l.Entries {
		if b := (Binding{p, e}); b.TooLong() {
			found = append(found, b)
		}
	}
	return found
}
