package membership

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

// sessionFile holds the broker's ZooKeeper session. Only its owner may read it,
// because the id and password are enough to take the session over.
//
//	connect=127.0.0.1:2181/chroot
//	id=0x10000abcd0001
//	password=32 hex digits
//	origin=BOOT_ID/DEVICE/INODE
//	volume=FSID/INODE       empty on a block device
//	fsync.transactions=true log.flush.transactions; releases before 0.6.0 omit it
//	fsync.all=true          every topic is fsynced; releases before 0.13.0 omit it
//	listed.in=/a,/b         the log directories, if their checkpoints list each log that has had a record
//	abandoned=true          only if the broker exited while ZooKeeper was unreachable
//
// Once the session is closed, the file is removed, or has only listed.in and:
//
//	closed.at=0x100000042   the zxid of the close
const sessionFile = ".barnabas_session"

type savedSession struct {
	connect  string // empty for the embedded server
	id       uint64
	password []byte
	origin   string // empty in files of the first release
	volume   string
	// abandoned means that the owner has exited, even if this is a copy of its directory.
	abandoned bool

	syncsTransactions bool
	syncsAll          bool
	listedIn          string
	closedAt          int64
}

func (m *Member) sessionDir() string  { return m.o.Config.LogDirs()[0] }
func (m *Member) sessionPath() string { return filepath.Join(m.sessionDir(), sessionFile) }

func (m *Member) logDirsName() string { return strings.Join(m.o.Config.LogDirs(), ",") }

func (m *Member) listedInLine() string { return "listed.in=" + m.logDirsName() + "\n" }

// readSession returns the session of the previous run. An unreadable file
// counts as none, which at worst costs a wait for the session to expire.
func (m *Member) readSession() (s savedSession, ok bool) {
	data, err := vfs.ReadFile(m.o.FS, m.sessionPath(), 64<<10)
	if err != nil {
		return s, false
	}
	for line := range strings.Lines(string(data)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch key {
		case "connect":
			s.connect = value
		case "id":
			s.id, err = strconv.ParseUint(value, 0, 64)
		case "password":
			s.password, err = hex.DecodeString(value)
		case "origin":
			s.origin = value
		case "volume":
			s.volume = value
		case "fsync.transactions":
			s.syncsTransactions = value == "true"
		case "fsync.all":
			s.syncsAll = value == "true"
		case "listed.in":
			s.listedIn = value
		case "closed.at":
			s.closedAt, err = strconv.ParseInt(value, 0, 64)
		case "abandoned":
			s.abandoned = value == "true"
		}
		if err != nil {
			return s, false
		}
	}
	return s, s.id != 0 && len(s.password) > 0
}

// saveSession fsyncs the file. After a power loss, the next run would otherwise take its own
// registration for that of another directory, and distrust even the logs that fsync each record.
func (m *Member) saveSession() {
	text := fmt.Sprintf("connect=%s\nid=%s\npassword=%x\norigin=%s\nvolume=%s\nfsync.transactions=%t\nfsync.all=%t\n",
		m.o.Config.String("zookeeper.connect"), sessionName(m.zk.SessionID()), m.zk.Password(), m.origin(), m.volume(),
		m.o.Config.Bool("log.flush.transactions"), m.logs.SyncsAll())
	if m.listsLogs {
		text += m.listedInLine()
	}
	repeated := m.saveAgain != nil
	m.saveAgain = nil
	err := vfs.WriteFileAtomic(m.o.FS, m.sessionPath(), []byte(text), 0o600, true)
	if err == nil {
		m.saved.Store(true)
		m.removeSessionMarkers()
		return
	}
	if vfs.NoSpace(err) {
		// The marker stands in for the file that failed: an empty file still fits on a full disk.
		err = errors.Join(err, m.writeSessionMarker())
		m.saveAgain = time.After(retryBackoff)
	}
	if !repeated {
		m.log.Warn("saving the ZooKeeper session failed; a restart after a crash will wait for it to expire", "err", err)
	}
}

// markSessionAbandoned lets the next run close the session even after a reboot. The
// last nodes of a quorum's full shutdown cannot close theirs, and no session expires
// while there is no quorum.
func (m *Member) markSessionAbandoned() {
	if !m.saved.Load() {
		return
	}
	data, err := vfs.ReadFile(m.o.FS, m.sessionPath(), 64<<10)
	if err == nil {
		err = vfs.WriteFileAtomic(m.o.FS, m.sessionPath(), append(data, "abandoned=true\n"...), 0o600, true)
	}
	if err != nil {
		m.log.Warn("marking the ZooKeeper session as abandoned failed; a start after a reboot will wait for it to expire", "err", err)
	}
}

// forgetSession removes the closed session from the file, if this run wrote it. The line listed.in stays,
// since a partition may have been assigned while the broker stopped. After a power loss, the old file has it too.
func (m *Member) forgetSession() {
	if !m.saved.Load() {
		return
	}
	remainder := fmt.Appendf(nil, "closed.at=%#x\n%s", m.zk.LastZxid(), m.listedInLine())
	if m.listsLogs && vfs.ReplaceFile(m.o.FS, m.sessionPath(), remainder, 0o600, true) == nil {
		return
	}
	if err := m.o.FS.Remove(m.sessionPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.log.Warn("removing the ZooKeeper session file failed", "err", err)
	}
}

// closePreviousSession closes the session that a crash left open, so that its
// registration disappears at once. The owner has certainly exited if the lock on
// the very directory it used is free, if it said so, or if the only ZooKeeper server is
// our own.
func (m *Member) closePreviousSession(ctx context.Context) error {
	previous, ok := m.readSession()
	if !ok || previous.connect != m.o.Config.String("zookeeper.connect") {
		return nil
	}
	if err := layout.CheckUnused(m.o.FS, m.sessionDir()); err != nil {
		return err
	}

	m.previousID = int64(previous.id)
	if previous.origin != m.origin() && !previous.abandoned {
		if previous.wasCopied(m.o.BootID, m.volume()) {
			m.distrust = "the log directory is a copy of a running broker's"
		}
		if !m.o.Config.OwnsKeeper() {
			return nil
		}
	}

	// ZooKeeper lets only a session's own client close it, so this resumes the session with its saved password.
	o := m.o.ZooKeeper
	o.SessionID, o.Password = m.previousID, previous.password
	o.BatchSize = 0 // it reads nothing, so it need not ask for the server's version
	zk, err := zookeeper.New(o)
	if err != nil {
		return err
	}
	switch err := m.untilConnected(ctx, zk.Start); {
	case errors.Is(err, jute.ErrSessionExpired):
		m.log.Debug("ZooKeeper session of the previous run has expired", "session", sessionName(o.SessionID))
	case err != nil:
		zk.Detach()
		return err
	default:
		m.log.Info("closing the ZooKeeper session of the previous run", "session", sessionName(o.SessionID))
	}
	zk.Close()
	return nil
}

func sessionName(id int64) string { return fmt.Sprintf("0x%x", uint64(id)) }
