package membership

import (
	"path/filepath"
	"strings"

	"barnabas/internal/sys/vfs"
)

// A disk that has no block for sessionFile still takes an empty file, whose name has the session id.
// Without that marker, the run after a crash would take this run's registration for that of other
// log directories, report a loss and abort transactions.
const sessionMarkerPrefix = sessionFile + ".0x"

func (m *Member) sessionMarker(id int64) string {
	return m.sessionPath() + "." + sessionName(id)
}

func (m *Member) writeSessionMarker() error {
	id := m.zk.SessionID()
	if m.hasSessionMarker(id) {
		return nil
	}
	if err := vfs.WriteFile(m.o.FS, m.sessionMarker(id), nil, 0o600); err != nil {
		return err
	}
	return m.o.FS.SyncDir(m.sessionDir())
}

func (m *Member) hasSessionMarker(id int64) bool {
	exists, _ := vfs.Exists(m.o.FS, m.sessionMarker(id)) // in doubt, the logs are distrusted
	return exists
}

// removeSessionMarkers follows a save of sessionFile. A marker that stays is harmless,
// because no session id is used twice.
func (m *Member) removeSessionMarkers() {
	entries, _ := m.o.FS.ReadDir(m.sessionDir()) // the next save tries again
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), sessionMarkerPrefix) {
			_ = m.o.FS.Remove(filepath.Join(m.sessionDir(), entry.Name())) // likewise
		}
	}
}
