// Package diagnose implements status and why. The web UI shares their reports.
package diagnose
