// Package token implements the command that creates, renews, expires and describes delegation tokens.
package token
