package acl

import (
	"fmt"

	"barnabas/internal/zk/znode"
)

// Node returns the znode that stores the pattern's entries.
func (p Pattern) Node() znode.ACLResource {
	return znode.ACLResource{Type: p.Resource.String(), Name: p.Name, Pattern: znode.PatternType(p.Type.String())}
}

// PatternOf is the inverse of [Pattern.Node].
func PatternOf(node znode.ACLResource) Pattern {
	return Pattern{valueOf[ResourceType](resourceNames, node.Type), valueOf[PatternType](patternNames, string(node.Pattern)), node.Name}
}

// Encode returns the data of an ACL znode.
func Encode(entries []Entry) []byte {
	stored := make([]znode.ACLEntry, len(entries))
	for i, e := range entries {
		stored[i] = znode.ACLEntry{Principal: e.Principal, Host: e.Host, Operation: e.Operation.String(), PermissionType: e.Permission.String()}
	}
	return znode.EncodeACLs(stored)
}

// Decode parses the data of an ACL znode. One invalid entry makes the whole
// list unreadable: skipping a misspelled Deny would widen access.
func Decode(data []byte) List {
	stored, err := znode.DecodeACLs(data)
	if err != nil {
		return List{Err: err}
	}
	var entries []Entry
	for i, s := range stored {
		e := Entry{s.Principal, s.Host, valueOf[Operation](operationNames, s.Operation), valueOf[Permission](permissionNames, s.PermissionType)}
		switch {
		case !ValidPrincipal(e.Principal):
			return List{Err: fmt.Errorf("entry %d: principal %q is not of the form type:name", i+1, s.Principal)}
		case e.Operation < All:
			return List{Err: fmt.Errorf("entry %d: unknown operation %q", i+1, s.Operation)}
		case e.Permission < Deny:
			return List{Err: fmt.Errorf("entry %d: unknown permissionType %q", i+1, s.PermissionType)}
		}
		entries = append(entries, e)
	}
	return List{Entries: Unique(entries)}
}

// Unique returns entries without duplicates, in order of first appearance.
func Unique(entries []Entry) []Entry {
	var unique []Entry
	seen := make(map[Entry]bool, len(entries))
	for _, e := range entries {
		if !seen[e] {
			seen[e] = true
			unique = append(unique, e)
		}
	}
	return unique
}
