package service

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// installation is the parent of the directory that the script was called from.
type installation string

// identity is what a stop script can select a server by. It is the second line
// of a PID file, after the process id.
type identity struct {
	NodeID string `json:"nodeId"`
	Roles  string `json:"processRoles"`
}

func findInstallation() installation {
	script, _ := exec.LookPath(os.Args[0])
	if script == "" {
		script, _ = os.Executable()
	}
	dir, _ := filepath.Abs(filepath.Dir(script))
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	return installation(filepath.Dir(dir))
}

// pidDirs returns where PID files may be, best first. LOG_DIR is not the first
// because a runbook often sets it for the start script only.
func (in installation) pidDirs() (dirs []string) {
	if in != "/" && in != "/usr" && in != "/usr/local" {
		dirs = append(dirs, filepath.Join(string(in), "logs"))
	}
	if dir := os.Getenv("LOG_DIR"); dir != "" {
		dirs = append(dirs, dir)
	}
	if dir, err := os.UserCacheDir(); err == nil {
		dirs = append(dirs, filepath.Join(dir, "barnabas"))
	}
	return append(dirs, os.TempDir())
}

// prefix begins the names of the PID files; installations may share a directory.
func (in installation) prefix(s server) string {
	return fmt.Sprintf("%s-%.4x-", s.name, sha256.Sum256([]byte(in)))
}

// record writes this process's PID file and locks it until remove is called.
func (in installation) record(s server, id identity) (remove func(), err error) {
	for _, dir := range in.pidDirs() {
		if err = os.MkdirAll(dir, 0o755); err != nil {
			continue
		}
		var f *os.File
		if f, err = os.CreateTemp(dir, in.prefix(s)+"*.pid"); err != nil {
			continue
		}
		remove = func() {
			os.Remove(f.Name())
			f.Close()
		}
		_, err = fmt.Fprintln(f, os.Getpid())
		if err = errors.Join(err, json.NewEncoder(f).Encode(id), unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})); err == nil {
			return remove, nil
		}
		remove()
	}
	return nil, err
}

// running returns the live servers by process id.
func (in installation) running(s server) map[int]identity {
	found := map[int]identity{}
	for _, dir := range in.pidDirs() {
		entries, _ := os.ReadDir(dir) // an unreadable directory has none of ours
		for _, e := range entries {
			if !e.Type().IsRegular() || !strings.HasPrefix(e.Name(), in.prefix(s)) {
				continue
			}
			if pid, id, ok := readPIDFile(filepath.Join(dir, e.Name())); ok {
				found[pid] = id
			}
		}
	}
	return found
}

// readPIDFile reports whether the process that a file names holds its lock. It
// removes the file of a process that was killed.
func readPIDFile(path string) (pid int, id identity, ok bool) {
	f, err := os.Open(path)
	if err != nil {
		return 0, id, false
	}
	defer f.Close()
	lock, values := unix.Flock_t{Type: unix.F_RDLCK}, json.NewDecoder(io.LimitReader(f, 4096))
	if errors.Join(values.Decode(&pid), values.Decode(&id), unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock)) != nil || pid <= 0 {
		return 0, id, false
	}
	if lock.Type == unix.F_UNLCK && errors.Is(unix.Kill(pid, 0), unix.ESRCH) {
		os.Remove(path)
	}
	return pid, id, lock.Type != unix.F_UNLCK && int(lock.Pid) == pid
}
