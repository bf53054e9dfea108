// Package users implements barnabas users. It parses the command line, calls the operations of the
// package of the same name, and prints the outcome with the settings that a user's clients need.
//
// A generated password exists nowhere else, so the files of --out are written before it is set,
// and it is printed even if a later step fails.
package users
