// Package schemas implements the command that inspects, copies and repairs the schemas of a registry.
package schemas
