package preflight

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"barnabas/internal/config"
	"barnabas/internal/java/properties"

	"golang.org/x/sys/unix"
)

// checkStoresAsOwner names the TLS stores, and the files of the web UI and the schema registry,
// that this check could read only because it runs as root.
// The broker's user is taken to be the owner of its data. That is no proof, so it is never an error.
func (r *Report) checkStoresAsOwner() {
	if os.Geteuid() != 0 {
		return
	}
	owner, ownedFile := dataOwner(r.Config.LogDirs())
	if owner == nil || owner.Uid == 0 {
		return
	}

	findings := &r.Warnings
	if r.Cluster != nil {
		findings = &r.Cluster.Blockers
	}

	// Root can use data of any owner, as after a restore or a copy.
	ifRoot := "If the broker runs as root, change the owner of " + ownedFile + " to root instead"

	paths := slices.Concat(r.storeFiles(), r.httpFiles())
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) { // that of an unset property is empty, and names no file
		if dir := closedDirectory(owner, path); dir != "" {
			findings.addf(path, "user %d, who owns the broker's data, cannot enter the directory %s, so the broker would not start as that user: "+
				"correct the directory's owner or mode, and run this check as the broker's user. %s", owner.Uid, dir, ifRoot)
		}
		if isClosedTo(owner, path, unix.S_IROTH) {
			findings.addf(path, "user %d, who owns the broker's data, cannot read this file, so the broker would not start as that user: "+
				"correct the file's owner, and run this check as the broker's user. %s", owner.Uid, ifRoot)
		}
	}
}

// dataOwner returns the status and the path of the first meta.properties, which a broker writes itself.
// The status is nil if there is none.
func dataOwner(logDirs []string) (*syscall.Stat_t, string) {
	for _, dir := range logDirs {
		var stat syscall.Stat_t
		path := filepath.Join(dir, "meta.properties")
		if syscall.Stat(path, &stat) == nil {
			return &stat, path
		}
	}
	return nil, ""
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
			if usesTLS {
				paths = append(paths, r.Config.ForListener(l.Name).String(key))
			}
		}
	}
	return paths
}

// httpFiles returns the files that the web UI, the REST proxy and the schema registry read at startup.
func (r *Report) httpFiles() (paths []string) {
	c := r.Config
	if c.ControllerOnly() {
		return nil
	}

	if c.String("schema.registry.listen") != "" {
		paths = append(paths, c.String("schema.registry.tls.cert.file"), c.String("schema.registry.tls.key.file"))
	}
	if c.String("ui.listen") != "" {
		paths = append(paths, c.String("ui.tls.cert.file"), c.String("ui.tls.key.file"), c.String("ui.token.file"), c.String("ui.command.config"))

		// The UI's own check reports a file that does not load.
		client, _ := properties.Load(c.String("ui.command.config"))
		paths = append(paths, client["ssl.keystore.location"], client["ssl.truststore.location"])
	}
	if c.String("rest.listen") != "" {
		paths = append(paths, c.String("rest.tls.cert.file"), c.String("rest.tls.key.file"), c.String("rest.token.file"), c.String("rest.command.config"))
		client, _ := properties.Load(c.String("rest.command.config"))
		paths = append(paths, client["ssl.keystore.location"], client["ssl.truststore.location"])
	}
	return paths
}

// closedDirectory returns the first directory on the way to a file that a user cannot enter, or "".
// It resolves the path as the kernel does, since each symbolic link leads through further directories.
func closedDirectory(user *syscall.Stat_t, path string) string {
	if _, err := os.Stat(path); err != nil { // which also rules out a loop of links
		return "" // loading the file reports that
	}

	dir := "."
	if filepath.IsAbs(path) {
		dir = "/"
	}
	for names := strings.Split(path, "/"); len(names) > 0; {
		if isClosedTo(user, dir, unix.S_IXOTH) {
			return dir
		}

		next := filepath.Join(dir, names[0])
		names = names[1:]
		target, err := os.Readlink(next)
		if err != nil { // not a link
			dir = next
			continue
		}

		if filepath.IsAbs(target) {
			dir = "/"
		}
		names = append(strings.Split(target, "/"), names...)
	}
	return ""
}

// isClosedTo reports whether a file's mode denies a user a permission, which is given as the bit for others.
// The user's further groups are unknown, so any group but root's is assumed to be one.
func isClosedTo(user *syscall.Stat_t, path string, forOthers uint32) bool {
	var file syscall.Stat_t
	if syscall.Stat(path, &file) != nil {
		return false // loading the file reports that
	}

	mode, forGroup, forOwner := uint32(file.Mode), forOthers<<3, forOthers<<6
	switch {
	case file.Uid == user.Uid:
		return mode&forOwner == 0
	case mode&forOthers != 0:
		return false
	case mode&forGroup == 0: // with an ACL, these bits limit all of its entries
		return true
	}

	_, noACL := unix.Getxattr(path, "system.posix_acl_access", nil)
	return file.Gid == 0 && user.Gid != 0 && noACL != nil
}
