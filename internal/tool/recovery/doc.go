// Package recovery implements backup, restore and mirror, and the report with which a recovery ends.
package recovery
