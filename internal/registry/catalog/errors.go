package catalog

import "fmt"

// Code is an error code of Confluent's API. Its first three digits are the HTTP status.
type Code int

// The codes that are not simply an HTTP status.
const (
	Forbidden             Code = 40301
	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	ConfigNotFound        Code = 40408
	ModeNotFound          Code = 40409
	Incompatible          Code = 409
	InvalidSchema         Code = 42201
	InvalidVersion        Code = 42202
	InvalidCompatibility  Code = 42203
	InvalidMode           Code = 42204
	NotPermitted          Code = 42205
	ReferenceExists       Code = 42206
	InvalidSubject        Code = 42208
	SchemaTooLarge        Code = 42209
	InvalidRules          Code = 42210
	ContextNotEmpty       Code = 42211
	StoreError            Code = 50001
	Timeout               Code = 50002
)

// Status returns the HTTP status of a response with this code.
func (c Code) Status() int {
	if c >= 1000 {
		return int(c / 100)
	}
	return int(c)
}

// Error is the body of an error response.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an *Error.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// Some clients match the following texts, so they are the API's own.

func subjectNotFound(subject string) error {
	return Errorf(SubjectNotFound, "Subject '%s' not found.", subject)
}

func versionNotFound(version int) error {
	return Errorf(VersionNotFound, "Version %d not found.", version)
}

func schemaNotFound(id any) error { return Errorf(SchemaNotFound, "Schema %v not found", id) }

func subjectSoftDeleted(subject string) error {
	return Errorf(SubjectSoftDeleted, "Subject '%s' was soft deleted.Set permanent=true to delete permanently", subject)
}

func referenceExists(to SubjectVersion) error {
	return Errorf(ReferenceExists,
		"One or more references exist to the schema {magic=1,keytype=SCHEMA,subject=%s,version=%d}.", to.Subject, to.Version)
}

func invalidLevel() error {
	return Errorf(InvalidCompatibility, "Invalid compatibility level. Valid values are none, backward, forward, full, "+
		"backward_transitive, forward_transitive, and full_transitive")
}

func invalidSubject(subject string) error {
	return Errorf(InvalidSubject, "The specified subject '%s' is not valid.", subject)
}

func rulesRejected(field string) error {
	return Errorf(InvalidRules, "%s is not supported: this registry does not enforce rules", field)
}
