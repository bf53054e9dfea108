// Package insiders tests what the teams of a shared cluster see of themselves, and not of each other.
package insiders
