package preflight

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"barnabas/internal/config"

	"golang.org/x/sys/unix"
)

// checkStoresAsOwner names the TLS stores that this check could read only because it runs as root.
// The broker's user is taken to be the owner of its data. That is no proof, so it is never an error.
func (r *Report) checkStoresAsOwner() {
	if os.Geteuid() != 0 {
		return
	}
	owner := dataOwner(r.Config.LogDirs())
	if owner == nil || owner.Uid == 0 {
		return
	}

	findings := &r.Warnings
	if r.Cluster != nil {
		findings = &r.Cluster.Blockers
	}
	for _, path := range r.storeFiles() {
		if isClosedTo(owner, path) {
			findings.addf(path, "user %d, who owns the broker's data, cannot read this file, so the broker would not start as that user: "+
				"correct the file's owner, and run this check as the broker's user", owner.Uid)
		}
	}
}

// dataOwner returns the status of the first meta.properties, which a broker writes itself, or nil.
func dataOwner(logDirs []string) *syscall.Stat_t {
	for _, dir := range logDirs {
		var stat syscall.Stat_t
		if syscall.Stat(filepath.Join(dir, "meta.properties"), &stat) == nil {
			return &stat
		}
	}
	return nil
}

// storeFiles returns the key stores and trust stores of the listeners that use TLS.
func (r *Report) storeFiles() (paths []string) {
	listeners := r.Config.Listeners()
	if q := r.Config.Quorum(); q != nil {
		listeners = slices.Concat(listeners, q.Listeners)
	}

	for _, l := range listeners {
		usesTLS := l.Protocol == config.SSL || l.Protocol == config.SASLSSL
		for _, key := range []string{"ssl.keystore.location", "ssl.truststore.location"} {
			path := r.Config.ForListener(l.Name).String(key)
			if usesTLS && path != "" && !slices.Contains(paths, path) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// isClosedTo reports whether a file's permissions keep a user out. The user's
// further groups are unknown, so any group but root's is assumed to be one.
func isClosedTo(user *syscall.Stat_t, path string) bool {
	var file syscall.Stat_t
	if syscall.Stat(path, &file) != nil {
		return false // loading the file reports that
	}

	switch {
	case file.Uid == user.Uid:
		return file.Mode&unix.S_IRUSR == 0
	case file.Mode&unix.S_IROTH != 0:
		return false
	case file.Mode&unix.S_IRGRP == 0: // with an ACL, these bits limit all of its entries
		return true
	}

	_, noACL := unix.Getxattr(path, "system.posix_acl_access", nil)
	return file.Gid == 0 && user.Gid != 0 && noACL != nil
}
