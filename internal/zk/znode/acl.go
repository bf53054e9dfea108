package znode

import (
	"strconv"
	"strings"
)

const (
	// ACLs is the root of the ACLs of literal resource names.
	ACLs = "/kafka-acl"
	// ExtendedACLs is the root of the ACLs of other patterns (KIP-290).
	ExtendedACLs = "/kafka-acl-extended"
	// ACLChanges is the parent of the change notifications for literal resources.
	ACLChanges = "/kafka-acl-changes"
	// ExtendedACLChanges is the parent of the change notifications for other patterns.
	ExtendedACLChanges = "/kafka-acl-extended-changes"
	// ACLChangePrefix is the name prefix of both kinds of notification.
	ACLChangePrefix = "acl_changes_"
)

// ResourceTypes returns the children of ACLs and ExtendedACLs/prefixed. User exists
// since 3.3; 2.8 logs and ignores it.
func ResourceTypes() []string {
	return []string{"Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"}
}

// PatternType says how a resource name matches.
type PatternType string

// The pattern types that are stored.
const (
	Literal  PatternType = "LITERAL" // the literal name "*" matches everything
	Prefixed PatternType = "PREFIXED"
)

// ACLResource names what an ACL protects. Type is in the form of the path:
// "Topic", "TransactionalId".
type ACLResource struct {
	Type    string
	Name    string
	Pattern PatternType
}

// ACLBootPaths returns the persistent nodes that an authorizer creates at startup.
func ACLBootPaths() []string {
	var paths []string
	for _, root := range [...]string{ACLs, ExtendedACLs + "/prefixed"} {
		paths = append(paths, root)
		for _, t := range ResourceTypes() {
			paths = append(paths, root+"/"+t)
		}
	}
	return append(paths, ACLChanges, ExtendedACLChanges)
}

// ACLTypePath is the parent of all resources of a type. The pattern's path element is
// lower case.
func ACLTypePath(resourceType string, pattern PatternType) string {
	if pattern == Literal {
		return ACLs + "/" + resourceType
	}
	return ExtendedACLs + "/" + strings.ToLower(string(pattern)) + "/" + resourceType
}

// ACLSlash stands for a slash in a stored resource name, since a znode's name cannot have one. It is U+2AFD, DOUBLE
// SOLIDUS OPERATOR. Kafka loads such a name as it is, so its ACLs match nothing there.
const ACLSlash = "⫽"

// storedName is the resource's name in its path and in its notifications. The two must agree, because a broker that
// does not know ACLSlash builds the path from the notification.
func (r ACLResource) storedName() string { return strings.ReplaceAll(r.Name, "/", ACLSlash) }

// ParseACLName returns the resource name for a child of ACLTypePath, or for the name in a notification.
func ParseACLName(stored string) string { return strings.ReplaceAll(stored, ACLSlash, "/") }

// Path is the node that holds the resource's ACLs. A name with ACLSlash has none of its own, and gets that of the name
// with a slash.
func (r ACLResource) Path() string { return ACLTypePath(r.Type, r.Pattern) + "/" + r.storedName() }

// ACLEntry is one rule.
type ACLEntry struct {
	Principal      string // "User:alice"
	PermissionType string // "Allow" or "Deny"
	Operation      string // "Read", "DescribeConfigs"
	Host           string // "*" for all
}

// EncodeACLs writes the data of an ACL node, version 1. A resource without
// rules has no node. Kafka 3.9 cannot load the operation
// TwoPhaseCommit, so such rules are in a list of their own, which it ignores.
func EncodeACLs(entries []ACLEntry) []byte {
	var known, newer []ACLEntry
	for _, e := range entries {
		if e.Operation == "TwoPhaseCommit" {
			newer = append(newer, e)
		} else {
			known = append(known, e)
		}
	}
	dst := appendACLs([]byte(`{"version":1,"acls":`), known)
	if len(newer) > 0 {
		dst = appendACLs(append(dst, `,"kafka4_acls":`...), newer)
	}
	return append(dst, '}')
}

func appendACLs(dst []byte, entries []ACLEntry) []byte {
	dst = append(dst, '[')
	for i, e := range entries {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendString(append(dst, `{"principal":`...), e.Principal)
		dst = appendString(append(dst, `,"permissionType":`...), e.PermissionType)
		dst = appendString(append(dst, `,"operation":`...), e.Operation)
		dst = appendString(append(dst, `,"host":`...), e.Host)
		dst = append(dst, '}')
	}
	return append(dst, ']')
}

// DecodeACLs reads version 1. Empty data means no rules.
func DecodeACLs(data []byte) ([]ACLEntry, error) {
	if len(data) == 0 {
		return nil, nil
	}

	const kind = "ACLs"
	p := parse(kind, data)
	var entries, newer []ACLEntry
	var version int32
	var hasVersion, hasACLs bool
	for key := range p.fields() {
		switch string(key) {
		case "version":
			version, hasVersion = p.int32(), true
		case "acls":
			entries, hasACLs = nil, true
			for range p.elements() {
				entries = append(entries, p.aclEntry())
			}
		case "kafka4_acls":
			for range p.elements() {
				newer = append(newer, p.aclEntry())
			}
		default:
			p.skip()
		}
	}

	p.require(hasVersion, "version")
	if p.err == nil && version != 1 {
		return nil, badVersion(kind, version)
	}
	p.require(hasACLs, "acls")
	if p.err != nil {
		return nil, p.err
	}
	return append(entries, newer...), nil
}

func (p *parser) aclEntry() (e ACLEntry) {
	hasHost := false // Kafka stores an empty host
	for key := range p.fields() {
		switch string(key) {
		case "principal":
			e.Principal = p.string()
		case "permissionType":
			e.PermissionType = p.string()
		case "operation":
			e.Operation = p.string()
		case "host":
			e.Host, hasHost = p.string(), true
		default:
			p.skip()
		}
	}
	p.require(e.Principal != "", "principal")
	p.require(e.PermissionType != "", "permissionType")
	p.require(e.Operation != "", "operation")
	p.require(hasHost, "host")
	return e
}

// ACLChangesPath is the parent of the change notifications for a pattern type.
func ACLChangesPath(pattern PatternType) string {
	if pattern == Literal {
		return ACLChanges
	}
	return ExtendedACLChanges
}

// EncodeACLChange writes a notification: TYPE:name for literal resources, and
// otherwise JSON, version 1.
func EncodeACLChange(r ACLResource) []byte {
	t := resourceEnum(r.Type)
	if r.Pattern == Literal {
		return []byte(t + ":" + r.storedName())
	}
	dst := appendString([]byte(`{"version":1,"resourceType":`), t)
	dst = appendString(append(dst, `,"name":`...), r.storedName())
	dst = appendString(append(dst, `,"patternType":`...), string(r.Pattern))
	return append(dst, '}')
}

// DecodeACLChange reads a child of ACLChanges.
func DecodeACLChange(data []byte) (ACLResource, error) {
	const kind = "ACL change"
	t, name, ok := strings.Cut(string(data), ":")
	if t = resourcePath(t); !ok || t == "" {
		return ACLResource{}, &DecodeError{Kind: kind, Cause: ErrFormat, Detail: "not TYPE:name"}
	}
	return ACLResource{Type: t, Name: ParseACLName(name), Pattern: Literal}, nil
}

// DecodeExtendedACLChange reads a child of ExtendedACLChanges.
func DecodeExtendedACLChange(data []byte) (ACLResource, error) {
	const kind = "ACL change"
	p := parse(kind, data)
	var r ACLResource
	var version int32
	var hasVersion, name bool
	for key := range p.fields() {
		switch string(key) {
		case "version":
			version, hasVersion = p.int32(), true
		case "resourceType":
			if r.Type = resourcePath(p.string()); r.Type == "" {
				p.fail("unknown resource type")
			}
		case "name":
			r.Name, name = ParseACLName(p.string()), true
		case "patternType":
			switch r.Pattern = PatternType(p.string()); r.Pattern {
			case Literal, Prefixed:
			default:
				p.fail("unknown pattern type")
			}
		default:
			p.skip()
		}
	}

	p.require(hasVersion, "version")
	if p.err == nil && version != 1 {
		return ACLResource{}, badVersion(kind, version)
	}
	p.require(r.Type != "", "resourceType")
	p.require(name, "name")
	p.require(r.Pattern != "", "patternType")
	if p.err != nil {
		return ACLResource{}, p.err
	}
	return r, nil
}

// resourceEnum converts a type's path form to its enum form: TransactionalId to
// TRANSACTIONAL_ID.
func resourceEnum(t string) string {
	var dst []byte
	for i := range len(t) {
		if c := t[i]; i > 0 && c >= 'A' && c <= 'Z' {
			dst = append(dst, '_')
		}
		dst = append(dst, t[i])
	}
	return strings.ToUpper(string(dst))
}

// resourcePath returns the path form of a type given in either form and any case, or
// "" if it is unknown.
func resourcePath(t string) string {
	for _, known := range ResourceTypes() {
		if strings.EqualFold(t, known) || strings.EqualFold(t, resourceEnum(known)) {
			return known
		}
	}
	return ""
}

// ParseACLPath reads the path of a resource's node, or returns ErrPath.
func ParseACLPath(path string) (ACLResource, error) {
	parts := strings.SplitN(path, "/", 5)
	switch {
	case len(parts) >= 4 && "/"+parts[1] == ACLs:
		return ACLResource{parts[2], ParseACLName(strings.Join(parts[3:], "/")), Literal}, nil
	case len(parts) == 5 && "/"+parts[1] == ExtendedACLs:
		return ACLResource{parts[3], ParseACLName(parts[4]), PatternType(strings.ToUpper(parts[2]))}, nil
	}
	return ACLResource{}, ErrPath
}

// SCRAMCredential is the value of a SCRAM-SHA-256 or SCRAM-SHA-512 key in
// /config/users/U; the texts are base64.
type SCRAMCredential struct {
	Salt, StoredKey, ServerKey string
	Iterations                 int
}

// String writes the credential as Kafka's ScramCredentialUtils does.
func (c SCRAMCredential) String() string {
	return "salt=" + c.Salt + ",stored_key=" + c.StoredKey + ",server_key=" + c.ServerKey +
		",iterations=" + strconv.Itoa(c.Iterations)
}

// ParseSCRAMCredential reads what String writes; the error is a DecodeError
// that never holds the credential's text.
func ParseSCRAMCredential(text string) (SCRAMCredential, error) {
	bad := func(detail string) (SCRAMCredential, error) {
		return SCRAMCredential{}, &DecodeError{Kind: "SCRAM credential", Cause: ErrFormat, Detail: detail}
	}

	var c SCRAMCredential
	fields := strings.Split(text, ",")
	if len(fields) != 4 {
		return bad("expected four fields")
	}
	for _, field := range fields {
		key, value, _ := strings.Cut(field, "=")
		switch key {
		case "salt":
			c.Salt = value
		case "stored_key":
			c.StoredKey = value
		case "server_key":
			c.ServerKey = value
		case "iterations":
			n, err := strconv.ParseInt(value, 10, 32)
			if err != nil {
				return bad("iterations is not a number")
			}
			c.Iterations = int(n)
		default:
			return bad("unknown field")
		}
	}

	if c.Salt == "" || c.StoredKey == "" || c.ServerKey == "" {
		return bad("a field is missing")
	}
	return c, nil
}
