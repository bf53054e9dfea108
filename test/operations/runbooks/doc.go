// Package runbooks follows the pages of docs/recover, and the examples of docs/operate,
// on clusters from barnabas init. A recovery must also work a second time, and after an abandoned attempt
// (procedure_test.go).
package runbooks
