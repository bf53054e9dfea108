// Package events tests barnabas events, and what status and why take from the history, on real clusters.
package events
