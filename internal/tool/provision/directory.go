package provision

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"barnabas/internal/sys/vfs"
)

// The files of the directory and of its nodes' directories.
const (
	stateFile       = "cluster.json"
	adminFile       = "admin.properties"
	credentialsFile = "bootstrap.credentials"
	clientTrustFile = "ca.pem"
	clientKeyFile   = "server.pem"
	nodeTrustFile   = "node-ca.pem"
	nodeKeyFile     = "node.pem"
	serverFile      = "server.properties"
	uiFile          = "ui.properties"
	nodeClientFile  = "node.properties"
)

// directory is the one of --out, with the changes that are not written yet. Names are relative to it.
type directory struct {
	path    string
	pending map[string][]byte
	changed []string // the keys of pending, in the order in which they are to be written
}

func (d *directory) join(name string) string { return filepath.Join(d.path, name) }

func (d *directory) read(name string) ([]byte, error) {
	if data, ok := d.pending[name]; ok {
		return data, nil
	}
	return os.ReadFile(d.join(name))
}

func (d *directory) lacks(name string) bool {
	_, err := d.read(name)
	return errors.Is(err, fs.ErrNotExist)
}

// put notes a file's content, unless the file has it.
func (d *directory) put(name string, data []byte) {
	if old, err := d.read(name); err == nil && bytes.Equal(old, data) {
		return
	}
	if d.pending == nil {
		d.pending = map[string][]byte{}
	}
	if _, ok := d.pending[name]; !ok {
		d.changed = append(d.changed, name)
	}
	d.pending[name] = data
}

// write replaces each file atomically, because a node may be running in its directory.
func (d *directory) write() error {
	for _, name := range d.changed {
		path := d.join(name)
		if err := vfs.MkdirAllSynced(vfs.OS, filepath.Dir(path), 0o700); err != nil {
			return err
		}
		mode := fs.FileMode(0o600)
		if name == clientTrustFile {
			mode = 0o644
		}
		if err := vfs.WriteFileAtomic(vfs.OS, path, d.pending[name], mode, true); err != nil {
			return err
		}
	}
	return nil
}

// lock keeps two runs from mixing their keys. It creates the directory.
func (d *directory) lock() (unlock func() error, err error) {
	if err := vfs.MkdirAllSynced(vfs.OS, d.path, 0o700); err != nil {
		return nil, err
	}
	f, err := os.Open(d.path)
	if err != nil {
		return nil, err
	}
	// A file system without locks is no reason to fail.
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return nil, errors.Join(fmt.Errorf("another barnabas init is working on %s", d.path), f.Close())
	}
	return f.Close, nil
}

// load returns nil if the directory has no cluster, and can take one without the loss of a file.
func (d *directory) load() (*cluster, error) {
	data, err := d.read(stateFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, d.checkUnused()
	}
	if err != nil {
		return nil, err
	}
	var c cluster
	if err := json.Unmarshal(data, &c); err != nil {
		return nil, fmt.Errorf("%s is corrupt: %w", d.join(stateFile), err)
	}

	isKnown := c.Version == stateVersion || c.Version == externalStateVersion
	if !isKnown || len(c.voters()) == 0 {
		return nil, fmt.Errorf("%s was not written by this release of barnabas init", d.join(stateFile))
	}
	return &c, nil
}

func (d *directory) checkUnused() error {
	entries, err := os.ReadDir(d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, entry := range entries {
		for _, pattern := range []string{"ca", "node-[0-9]*", adminFile, credentialsFile, clientTrustFile} {
			if matches, _ := filepath.Match(pattern, entry.Name()); matches {
				return fmt.Errorf("%s exists, but %s does not: restore that file, or choose another --out",
					d.join(entry.Name()), d.join(stateFile))
			}
		}
	}
	return nil
}

func (d *directory) putState(c cluster) error {
	data, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	d.put(stateFile, append(data, '\n'))
	return nil
}
