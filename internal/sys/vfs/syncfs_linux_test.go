package vfs

import "testing"

func TestSyncfsIsTrustedOnlyOnKernelsThatReportErrors(t *testing.T) {
	for release, want := range map[string]bool{
		"4.18.0-553.el8.x86_64": false, "5.4.0": false, "5.8.0": true, "5.15.0-91-generic": true, "6.1.0": true, "": false,
	} {
		if got := syncfsReportsErrors(release); got != want {
			t.Errorf("syncfsReportsErrors(%q) = %t, want %t", release, got, want)
		}
	}
}
