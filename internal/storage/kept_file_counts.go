package storage

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/setaside"
)

// KeptFiles counts what has left the logs of a log directory, and is kept for an operator.
type KeptFiles struct {
	Dir      string
	SetAside int // files of truncated records, without those in Uncommitted
	Held     int // quarantined files that never expire
	Stray    int // directories of earlier topics
	// Uncommitted has the set-aside files whose records are marked as never committed.
	Uncommitted []layout.SetAsideFile
}

// heldFiles remembers the held files inside partition directories, so that each directory is
// listed only once in a run.
type heldFiles struct {
	mu struct { // a leaf
		sync.Mutex
		paths    map[string]bool
		begun    bool     // unlisted has been filled
		unlisted []string // partition directories that may have files from earlier runs
	}
}

func (h *heldFiles) add(path string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.paths == nil {
		h.mu.paths = map[string]bool{}
	}
	h.mu.paths[path] = true
}

func (h *heldFiles) remove(path string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.mu.paths, path)
}

func (h *heldFiles) all() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.mu.paths))
}

// nextUnlisted returns a directory to list, or "". Only the first call uses partitionDirs.
func (h *heldFiles) nextUnlisted(partitionDirs []string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.mu.begun {
		h.mu.begun = true
		h.mu.unlisted = partitionDirs
	}
	if len(h.mu.unlisted) == 0 {
		return ""
	}
	next := h.mu.unlisted[0]
	h.mu.unlisted = h.mu.unlisted[1:]
	return next
}

// listingBudget bounds the time that one call of KeptFiles spends in partition directories.
// Later calls continue with the rest.
const listingBudget = 200 * time.Millisecond

// KeptFiles describes each online log directory as it is on disk, since operators remove these
// files by hand. It loads no log.
func (m *Manager) KeptFiles() []KeptFiles {
	var all []KeptFiles
	deadline := time.Now().Add(listingBudget)
	for _, d := range m.dirs {
		if d.Online() {
			all = append(all, d.keptFiles(deadline))
		}
	}
	return all
}

// keptFiles counts the kept files at the top of the log directory, and the held ones that are known inside its
// partition directories. Held can be too low until enough calls have listed all of those.
//
// Kept files have left the logs and wait for an operator: set-aside files of truncated records, directories of
// earlier topics (stray), and quarantined files that never expire (held).
func (d *logDir) keptFiles(deadline time.Time) KeptFiles {
	kept := KeptFiles{Dir: d.Path()}
	entries, err := d.FS().ReadDir(d.Path())
	if err != nil {
		return kept // whatever uses the directory reports its failure
	}

	// The marker of an uncommitted set-aside file is a separate entry, so all names are collected first.
	present := map[string]bool{}
	for _, e := range entries {
		present[e.Name()] = true
	}
	var partitionDirs []string
	for _, e := range entries {
		name := e.Name()
		switch {
		case isStrayDir(name):
			kept.Stray++
		case e.IsDir() || e.Type() == fs.ModeSymlink:
			partitionDirs = append(partitionDirs, name)
		case isHeld(name):
			kept.Held++
		default:
			f, isSetAside := layout.ParseSetAsideName(filepath.Join(d.Path(), name))
			if isSetAside && present[setaside.MarkerOf(name)] {
				kept.Uncommitted = append(kept.Uncommitted, f)
			} else if isSetAside {
				kept.SetAside++
			}
		}
	}

	// Each partition directory is listed once in a run. Files that are quarantined later are added as they appear.
	for time.Now().Before(deadline) {
		name := d.held.nextUnlisted(partitionDirs)
		if name == "" {
			break
		}
		d.findHeld(filepath.Join(d.Path(), name))
	}

	// An operator may have removed a file since it was found.
	for _, path := range d.held.all() {
		if _, err := d.FS().Stat(path); errors.Is(err, fs.ErrNotExist) {
			d.held.remove(path)
		} else {
			kept.Held++
		}
	}
	return kept
}

func (d *logDir) findHeld(dir string) {
	entries, _ := d.FS().ReadDir(dir) // the partition may be gone
	for _, e := range entries {
		if isHeld(e.Name()) {
			d.held.add(filepath.Join(dir, e.Name()))
		}
	}
}

func isHeld(name string) bool {
	if !strings.HasSuffix(name, layout.CutSuffix) {
		return false
	}
	_, expires := layout.IsQuarantined(name)
	return !expires
}

// isStrayDir recognizes the names of layout.StrayDirName, and Kafka's.
func isStrayDir(name string) bool {
	topic := name[:max(strings.LastIndexByte(name, '-'), 0)]
	return IsStrayTopic(topic) || strings.HasSuffix(name, layout.StrayDirSuffix)
}

// IsStrayTopic reports whether a log with this topic was set aside by [Manager.SetAsideLog].
func IsStrayTopic(topic string) bool {
	rest, marked := strings.CutSuffix(topic, ".stray")
	const uniqueNameLength = 32
	dot := len(rest) - uniqueNameLength - 1
	return marked && dot >= 0 && rest[dot] == '.'
}
