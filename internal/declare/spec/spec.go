package spec

import (
	"fmt"
	"strings"

	"barnabas/internal/schema"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Spec is what some files declare.
type Spec struct {
	// Defaults are the cluster-wide dynamic properties of the brokers.
	Defaults Config
	Teams    []Team
	Topics   []Topic
	Groups   []Group
	Users    []User
	ACLs     []ACL
	Quotas   []Quota
	Levels   []Level
	// RegistrySettings are those beside the Levels.
	RegistrySettings []RegistrySetting
	// FormerUsers are the principals that KafkaUsers had under another authentication, if they ever did.
	// They are to have no credential, ACL or quota.
	FormerUsers []User
	// Schemas are in the order of registration: each comes after those that it refers to.
	Schemas []*Schema
	// Notes name what the files contain and Load has left out.
	Notes []string
}

// Notef adds a note.
func (s *Spec) Notef(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

// Position is where something is declared.
type Position struct {
	File string
	Line int // 0 for the whole file
}

// String returns FILE:LINE.
func (p Position) String() string {
	if p.Line == 0 {
		return p.File
	}
	return fmt.Sprintf("%s:%d", p.File, p.Line)
}

// Config has the properties that are set on a topic, a group or the cluster, by name.
type Config map[string]Setting

// Setting is the value of a property.
type Setting struct {
	Value string
	At    Position
}

// Values returns the properties without their positions.
func (c Config) Values() map[string]string {
	values := map[string]string{}
	for key, setting := range c {
		values[key] = setting.Value
	}
	return values
}

// Locate returns the position of the property that a broker's message names, or else fallback.
func (c Config) Locate(message string, fallback Position) Position {
	longest := ""
	for key := range c {
		if len(key) > len(longest) && strings.Contains(message, key) {
			longest = key
		}
	}
	if longest == "" {
		return fallback
	}
	return c[longest].At
}

// Topic is a declared topic. A number that is 0 is left to the brokers.
type Topic struct {
	Name       string
	Partitions int
	Factor     int
	// ReplicaCounts has a number for each partition, if they differ. Factor is then the highest.
	ReplicaCounts []int
	Config        Config
	At            Position
}

// Group has the properties of a consumer, share or streams group.
type Group struct {
	Name   string
	Config Config
	At     Position
}

// The SCRAM mechanisms.
const (
	SHA256 = "SCRAM-SHA-256"
	SHA512 = "SCRAM-SHA-512"
)

// User is a principal of the type User, and its SCRAM credentials.
type User struct {
	Name string
	// Mechanisms is empty for a user who logs in another way, such as with a certificate.
	Mechanisms []string
	// Password is empty if no file gives one. The credentials must then exist already.
	Password string
	At       Position
}

// Binding is one ACL as Kafka stores it.
type Binding struct {
	Principal  string
	Host       string
	Resource   kmsg.ACLResourceType
	Name       string
	Pattern    kmsg.ACLResourcePatternType
	Operation  kmsg.ACLOperation
	Permission kmsg.ACLPermissionType
}

// String describes the binding in the words of the file.
func (b Binding) String() string {
	text := fmt.Sprintf("%s %s %s on %s %s", word(b.Permission), b.Principal, word(b.Operation), word(b.Resource), b.Name)
	if b.Pattern == kmsg.ACLResourcePatternTypePrefixed {
		text += " (prefixed)"
	}
	if b.Host != anyHost {
		text += " from " + b.Host
	}
	return text
}

// word turns one of Kafka's constants, such as TRANSACTIONAL_ID, into transactionalId.
func word(constant fmt.Stringer) string {
	parts := strings.Split(strings.ToLower(constant.String()), "_")
	for i := 1; i < len(parts); i++ {
		parts[i] = strings.ToUpper(parts[i][:1]) + parts[i][1:]
	}
	return strings.Join(parts, "")
}

// ACL is a declared binding.
type ACL struct {
	Binding
	At Position
}

// Default stands for every user, client id or address that has no quota of its own.
const Default = "<default>"

// Entity is what a quota applies to. The parts that it does not have are empty.
type Entity struct{ User, ClientID, IP string }

// String names the parts.
func (e Entity) String() string {
	var parts []string
	if e.User != "" {
		parts = append(parts, "user "+e.User)
	}
	if e.ClientID != "" {
		parts = append(parts, "client id "+e.ClientID)
	}
	if e.IP != "" {
		parts = append(parts, "address "+e.IP)
	}
	return strings.Join(parts, ", ")
}

// Quota has the limits of an entity under Kafka's names, such as producer_byte_rate.
type Quota struct {
	Entity Entity
	Limits Config
	At     Position
}

// Level is the compatibility level of a subject, or with no subject that of the registry.
type Level struct {
	Subject string
	Level   string
	At      Position
}

// The keys of a RegistrySetting, in files and in a registry's API.
const (
	PolicyKey = "compatibilityPolicy"
	ModeKey   = "mode"
)

// RegistrySetting is the compatibility policy or the mode of a subject, or with no subject that of the registry.
type RegistrySetting struct {
	Subject    string
	Key, Value string
	At         Position
}

// Schema is a version that a subject must have.
type Schema struct {
	Subject    string
	Format     schema.Format
	Text       string
	References []Reference
	// Unchecked is set for a version that need not be compatible with those before it, nor have valid names and defaults.
	Unchecked bool
	At        Position
}

// Reference is a version of another subject, under the name by which a schema refers to it.
type Reference struct {
	Name    string
	Subject string
	// Version is 0 for that of Declared, or without Declared for the latest.
	Version  int
	Declared *Schema
	// Listed is the declared schema that would get Version in a new registry, if there is one.
	Listed *Schema
	// Found is set for a local file that the schema imports, and Alias as in schema.Reference.
	Found, Alias bool
}

// Error is a fault in what a file declares.
type Error struct {
	At  Position
	Err error
}

// Error returns FILE:LINE: CAUSE.
func (e *Error) Error() string { return e.At.String() + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Errors is a list of faults.
type Errors []*Error

// Addf adds a fault.
func (e *Errors) Addf(at Position, format string, args ...any) {
	*e = append(*e, &Error{at, fmt.Errorf(format, args...)})
}

// Err returns the list as an error, or nil if it is empty.
func (e Errors) Err() error {
	if len(e) == 0 {
		return nil
	}
	return e
}

// Unwrap returns the faults.
func (e Errors) Unwrap() (faults []error) {
	for _, fault := range e {
		faults = append(faults, fault)
	}
	return faults
}

// Error returns the first faults, one on each line.
func (e Errors) Error() string {
	const most = 20
	var lines []string
	for _, fault := range e {
		lines = append(lines, fault.Error())
	}
	return prose.Join(lines, most, "\n")
}
