// Package profile implements the command that saves, lists and deletes profiles. Package cli applies
// them to the other commands.
package profile
