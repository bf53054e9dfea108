package metafile

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/java/properties"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// meta.properties, as Kafka writes it in ZooKeeper mode (java.util.Properties):
//
//	#
//	#Thu Oct 10 10:10:10 UTC 2024
//	version=0
//	broker.id=1
//	cluster.id=k0GXQSJzQhqPxGCRCRwuxg
//
// version 1 is KRaft's. Other keys (3.9 keeps directory.id) are left as they are.
type metaProperties map[string]string

const (
	metaVersion   = "version"
	metaBrokerID  = "broker.id"
	metaClusterID = "cluster.id"
)

const restoreMeta = "Restore it, or remove it: it is re-created from broker.id and the cluster id"

// Read returns nil without an error when there is no file.
func Read(fsys vfs.FS, dir string) (metaProperties, error) {
	path := filepath.Join(dir, layout.MetaFile)
	data, err := vfs.ReadFile(fsys, path, layout.MaxSmallFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	m := metaProperties{}
	entries, malformed := properties.Parse(properties.Latin1(strings.TrimPrefix(string(data), "\ufeff")))
	if len(malformed) > 0 {
		return nil, fmt.Errorf("%w: %s, line %d: %w. %s", ErrInvalid, path, malformed[0].Line, properties.ErrEscape, restoreMeta)
	}
	lines := strings.Split(string(data), "\n")
	for _, e := range entries {
		// Java accepts a bare key, but in a generated file it means corruption.
		if e.Line <= len(lines) && !strings.ContainsAny(lines[e.Line-1], "=:") {
			return nil, fmt.Errorf("%w: %s is corrupt: line %d has no \"=\" in %.60q. %s", ErrInvalid, path, e.Line, lines[e.Line-1], restoreMeta)
		}
		m[e.Key] = strings.TrimSpace(e.Value)
	}

	switch v, ok := m[metaVersion]; {
	case !ok:
		return nil, fmt.Errorf("%w: %s has no version: the file is corrupt. %s", ErrInvalid, path, restoreMeta)
	case v == "1":
		return nil, fmt.Errorf("%w: %s has version 1: the directory belongs to a cluster in KRaft mode. Run barnabas import-kraft, or use other log.dirs", ErrInvalid, path)
	case v != "0":
		return nil, fmt.Errorf("%w: %s has the unknown version %.20q. %s", ErrInvalid, path, v, restoreMeta)
	}

	if id, ok := m[metaBrokerID]; ok {
		if n, err := strconv.ParseInt(id, 10, 32); err != nil || n < 0 {
			return nil, fmt.Errorf("%w: %s: broker.id is %.40q: the file is corrupt. %s", ErrInvalid, path, id, restoreMeta)
		}
	}
	return m, nil
}

func (m metaProperties) Identity() Identity {
	id := Identity{BrokerID: -1, ClusterID: m[metaClusterID]}
	if s, ok := m[metaBrokerID]; ok {
		n, _ := strconv.ParseInt(s, 10, 32) // checked by Read
		id.BrokerID = int32(n)
	}
	return id
}

// Check compares a directory's identity with the broker's. created says that the broker has
// just given ZooKeeper its cluster id.
func Check(dir string, found, o Identity, created bool) error {
	path := filepath.Join(dir, layout.MetaFile)
	if found.BrokerID >= 0 && found.BrokerID != o.BrokerID {
		return fmt.Errorf("%w: %s has broker.id %d, expected %d. "+
			"Either broker.id was changed: set it back to %d; or log.dirs names another broker's directory. "+
			"To give the directory and its records to this broker permanently, remove %s",
			ErrInvalid, path, found.BrokerID, o.BrokerID, found.BrokerID, path)
	}
	if found.ClusterID == "" || o.ClusterID == "" || found.ClusterID == o.ClusterID {
		return nil
	}
	who := "Either ZooKeeper lost its data and made a new cluster (restore it, or point zookeeper.connect at the right one), " +
		"or log.dirs names a directory of another cluster (point it at the right one)"
	if created {
		who = "ZooKeeper had no /cluster/id, so ZooKeeper is the store that was reset (or zookeeper.connect or its chroot is wrong), while the log directory has kept its data. " +
			"Restore ZooKeeper's data and start again"
	}
	return fmt.Errorf("%w: %s has cluster.id %s, but ZooKeeper has %s. %s. "+
		"To join the cluster now in ZooKeeper with this directory, remove %s: topics with the same name and id keep their records",
		ErrInvalid, path, found.ClusterID, o.ClusterID, who, path)
}

// Write completes meta.properties where something is missing.
func Write(fsys vfs.FS, dir string, found metaProperties, o Identity, now time.Time) error {
	want := metaProperties{metaVersion: "0", metaBrokerID: strconv.Itoa(int(o.BrokerID)), metaClusterID: o.ClusterID}
	if o.ClusterID == "" {
		delete(want, metaClusterID)
	}
	if o.BrokerID < 0 {
		delete(want, metaBrokerID)
	}

	missing := found == nil
	for k := range want {
		if _, ok := found[k]; !ok {
			missing = true
		}
	}
	if !missing {
		addIdentityComment(fsys, dir, found.Identity())
		return nil
	}

	// The file's own values take precedence, so only the missing keys are added.
	maps.Copy(want, found)
	keys := make([]string, 0, len(want))
	for k := range want {
		keys = append(keys, k)
	}
	sort.Strings(keys)

	var b strings.Builder
	fmt.Fprintf(&b, "#\n#%s\n", now.UTC().Format("Mon Jan 02 15:04:05 MST 2006"))
	for _, k := range keys {
		b.WriteString(properties.Format(k, want[k]))
	}
	b.WriteString(FormatIdentityComment(want.Identity()))
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, layout.MetaFile), []byte(b.String()), 0o644, true)
}

// ReadIdentity reads meta.properties of every directory that has one. It returns
// ErrMeta if two disagree or one is corrupt. Without any, BrokerID is -1 and ClusterID
// "". It takes no lock and changes nothing, so a broker can learn its id before it
// opens the directories.
func ReadIdentity(fsys vfs.FS, dirs []string) (Identity, error) {
	if fsys == nil {
		fsys = vfs.OS
	}
	return readIdentity(dirs, func(dir string) (metaProperties, error) { return Read(fsys, dir) })
}

// ResolveIdentity is ReadIdentity for a broker whose broker.id is configured, or -1. It
// reads a corrupt file as Open will rewrite it.
func ResolveIdentity(fsys vfs.FS, dirs []string, brokerID int32) (Identity, error) {
	return readIdentity(dirs, func(dir string) (metaProperties, error) {
		m, _, err := ReadCorrected(fsys, dir, brokerID)
		return m, err
	})
}

func readIdentity(dirs []string, read func(dir string) (metaProperties, error)) (Identity, error) {
	id := Identity{BrokerID: -1}
	var idFrom, clusterFrom string
	for _, dir := range dirs {
		m, err := read(dir)
		if errors.Is(err, ErrInvalid) {
			return Identity{BrokerID: -1}, err
		}
		if err != nil || m == nil {
			continue // a directory that can't be read goes offline in Open
		}
		found := m.Identity()
		if found.BrokerID >= 0 && id.BrokerID >= 0 && found.BrokerID != id.BrokerID {
			return Identity{BrokerID: -1}, fmt.Errorf("%w: log directories of different brokers: %s has broker.id %d, %s has %d", ErrInvalid, idFrom, id.BrokerID, dir, found.BrokerID)
		}
		if found.ClusterID != "" && id.ClusterID != "" && found.ClusterID != id.ClusterID {
			return Identity{BrokerID: -1}, fmt.Errorf("%w: log directories of different clusters: %s has cluster.id %s, %s has %s", ErrInvalid, clusterFrom, id.ClusterID, dir, found.ClusterID)
		}
		if found.BrokerID >= 0 {
			id.BrokerID, idFrom = found.BrokerID, dir
		}
		if found.ClusterID != "" {
			id.ClusterID, clusterFrom = found.ClusterID, dir
		}
	}
	return id, nil
}

// ErrInvalid reports a file that is corrupt, or belongs to another broker or cluster.
var ErrInvalid = errors.New("invalid meta.properties")

// Identity is the content of a log directory's meta.properties.
type Identity struct {
	BrokerID  int32  // -1 if absent
	ClusterID string // empty if absent
}
