package zookeeper

import (
	"strings"
	"unicode/utf8"

	"barnabas/internal/zk/jute"
)

// ValidatePath returns jute.ErrBadArguments unless a server would accept path
// (org.apache.zookeeper.common.PathUtils): it must start with '/' and not end with
// one, and have no empty, "." or ".." element and no control, private use or surrogate
// character.
func ValidatePath(path string) error {
	if path == "/" {
		return nil
	}
	if path == "" || path[0] != '/' || !utf8.ValidString(path) {
		return jute.ErrBadArguments
	}
	for part := range strings.SplitSeq(path[1:], "/") {
		if part == "" || part == "." || part == ".." {
			return jute.ErrBadArguments
		}
		for _, r := range part {
			if r < 0x20 || r >= 0x7f && r <= 0x9f || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0 && r <= 0xffff {
				return jute.ErrBadArguments
			}
		}
	}
	return nil
}

// serverPath validates path and prepends the chroot. A sequential node's path is a
// prefix, which may end with '/'.
func (c *Client) serverPath(path string, sequential bool) (string, error) {
	checked := path
	if sequential {
		checked += "0"
	}
	if err := ValidatePath(checked); err != nil {
		return "", err
	}
	return AddChroot(c.chroot, path), nil
}

// AddChroot prepends a chroot, which is "" or has no trailing '/', to a path.
func AddChroot(chroot, path string) string {
	if path == "/" && chroot != "" {
		return chroot
	}
	return chroot + path
}

func (c *Client) clientPath(path string) string { return CutChroot(c.chroot, path) }

// CutChroot strips the chroot. A path outside it, which no server should send, is
// returned unchanged.
func CutChroot(chroot, path string) string {
	rest, ok := strings.CutPrefix(path, chroot)
	switch {
	case !ok:
		return path
	case rest == "":
		return "/"
	case rest[0] != '/':
		return path
	}
	return rest
}

// parent returns the path above path; "/" for "/".
func parent(path string) string {
	i := strings.LastIndexByte(path, '/')
	if i <= 0 {
		return "/"
	}
	return path[:i]
}

// withParents returns the paths and their ancestors except "/", without duplicates,
// parents first and otherwise in the given order.
func withParents(paths []string) []string {
	var all []string
	seen := map[string]bool{"/": true, "": true}
	for _, path := range paths {
		for i := 1; i <= len(path); i++ {
			if i < len(path) && path[i] != '/' {
				continue
			}
			if p := path[:i]; !seen[p] {
				seen[p] = true
				all = append(all, p)
			}
		}
	}
	return all
}
