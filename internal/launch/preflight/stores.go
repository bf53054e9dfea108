package preflight

import (
	"os"
	"path/filepath"
)

// checkStoreDirectories only warns, because a broker starts without its stores.
func (r *Report) checkStoreDirectories() {
	for _, key := range []string{"rsm.config.storage.root", "backup.storage.root"} {
		root := r.Config.String(key)
		if root == "" {
			continue
		}
		if _, err := os.Stat(root); err != nil {
			r.Warnings.addf(key, "%v; create or mount the directory", err)
		}
		for _, dir := range r.Config.LogDirs() {
			if below, err := filepath.Rel(dir, root); err == nil && filepath.IsLocal(below) {
				r.Warnings.addf(key, "%s is within log.dirs, and would be lost with that disk", root)
			}
		}
	}
}
