// Package runbooks follows the pages of docs/recover, and the examples of docs/operate,
// on clusters from barnabas init.
package runbooks
