// Package users manages SCRAM users together with their ACLs, for "barnabas users" and the web UI.
//
// A change with preconditions has two steps. A Plan function only reads, so the caller can show the
// result, ask, or save a password first. The plan's Apply then makes the change.
//
// Invariants:
//
//  1. A user exists while it has a password. Creation sets that last, and deletion removes it after
//     the ACLs, so either can be repeated after a failure.
//  2. Callers cannot delete their own user, or delete or revoke one that brokers log in with.
package users
