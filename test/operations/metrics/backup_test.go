//go:build interop

package metrics

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

const backupSecret = "backup.encryption.secret=0123456789abcdef"

func backupProperties(t *testing.T) []string {
	return []string{backupSecret, "backup.storage.root=" + t.TempDir()}
}

func backupMetrics(t *testing.T) (body string) {
	b := startBroker(t, 1, backupProperties(t)...)
	real.Until(t, time.Minute, "the backup's age", func() bool {
		body = awaitStatus(t, b.http+"/metrics", http.StatusOK)
		return strings.Contains(body, "barnabas_backup_age_seconds")
	})
	return body
}

//tier:release runs a cluster to check a report
func TestBackupThatNeverWorkedRaisesAnAlert(t *testing.T) {
	b := startBroker(t, 1, backupSecret, "backup.max.lag.ms=1000", "backup.storage.root="+filepath.Join(t.TempDir(), "typo"))
	p := startPrometheus(t, []string{b.http})
	p.await(t, "barnabas_backup_age_seconds > 1")
	p.awaitFiring(t, "BarnabasBackupLate", "")
}
