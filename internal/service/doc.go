// Package service holds what the packages below it share with the handlers of package api: the
// form of a rejection, and the owner of their goroutines.
//
// A service does work that needs several of a broker's components, for handlers and for the broker
// itself. It gets those components when it is constructed. It knows no request, connection or
// principal, so ACLs, quotas and the audit log are its caller's job.
package service
