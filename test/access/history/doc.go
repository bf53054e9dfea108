// Package history holds no code, only tests of what brokers remember: that each change appears once, with who
// made it and its old value, and that nobody learns from the history what the ACLs hide.
package history
