// Package dataloss implements the commands by which an operator gives up on damaged records, and
// ends the report of a possible loss.
package dataloss
