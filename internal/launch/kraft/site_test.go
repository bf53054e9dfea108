package kraft

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

const (
	logDir       = "/a/" + metadataLog
	firstSegment = "/00000000000000000000.log"
	dataSegment  = "/b/t-0" + firstSegment
	dataEpochs   = "/b/t-0/leader-epoch-checkpoint"
)

// site is a crashed node 1 with two log directories, in memory.
type site struct {
	*testing.T
	fs         *vfs.Mem
	properties map[string]string
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// newSite takes the metadata log from testdata. test/upgrades/kraft records such logs with -keep.
func newSite(t *testing.T, recording string) *site {
	s := &site{t, vfs.NewMem(), map[string]string{"process.roles": "broker,controller", "node.id": "1", "log.dirs": "/a,/b",
		"controller.quorum.voters": "1@a:1,2@b:1,3@c:1", "controller.listener.names": "CONTROLLER",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
		config.AllowUnauthenticated: "true",
		"listeners":                 "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"}}
	files, _ := filepath.Glob("testdata/" + recording + "/*")
	for _, file := range files {
		data, err := os.ReadFile(file)
		s.must(err)
		s.write(logDir+"/"+filepath.Base(file), string(data))
	}
	for _, dir := range []string{"/a", "/b"} {
		s.write(dir+"/meta.properties", "version=1\nnode.id=1\ncluster.id=c\ndirectory.id="+dir+"\n")
	}
	s.write(dataSegment, s.batch(0, 3, nil, []byte("first")))
	s.write(dataEpochs, "0\n1\n3 0\n")
	s.must(s.fs.SyncAll("/"))
	return s
}

func (s *site) write(path, data string) {
	s.must(s.fs.MkdirAll(filepath.Dir(path), 0o755))
	s.must(vfs.WriteFile(s.fs, path, []byte(data), 0o644))
}

func (s *site) read(path string) string {
	data, err := vfs.ReadFile(s.fs, path, 1<<30)
	s.must(err)
	return string(data)
}

// files returns everything below a directory.
func (s *site) files(dir string) map[string]string {
	all := map[string]string{dir: "directory"}
	entries, err := s.fs.ReadDir(dir)
	s.must(err)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); e.IsDir() {
			maps.Copy(all, s.files(path))
		} else {
			all[path] = s.read(path)
		}
	}
	return all
}

func (s *site) options() Options {
	c, err := config.NewBroker(s.properties)
	s.must(err)
	return Options{FS: s.fs, Config: c}
}

func (s *site) batch(offset int64, epoch int32, key []byte, values ...[]byte) string {
	b := record.NewBuilder(record.BatchOptions{BaseOffset: offset, LeaderEpoch: epoch})
	for _, value := range values {
		b.Append(1, key, value)
	}
	built, err := b.Build()
	s.must(err)
	return string(built)
}

func (s *site) log() *replay {
	s.Helper()
	log, err := readLog(s.fs, logDir)
	s.must(err)
	return log
}

// append adds a batch to the metadata log.
func (s *site) append(values ...[]byte) {
	log := s.log()
	s.write(logDir+firstSegment, s.read(logDir+firstSegment)+s.batch(log.end, log.epoch, nil, values...))
}

// encode returns a metadata record of version 0. An int stands for an int8.
func encode(kind byte, fields ...any) []byte {
	w := wire.Writer{B: []byte{1, kind, 0}}
	for _, field := range fields {
		switch v := field.(type) {
		case string:
			w.String(true, v)
		case int:
			w.Int8(int8(v))
		case int16:
			w.Int16(v)
		case wire.UUID:
			w.UUID(v)
		}
	}
	w.Tags(true)
	return w.B
}

func (s *site) succeeds(run func(Options) (Report, error), o Options) Report {
	s.Helper()
	r, err := run(o)
	if err != nil || len(r.Obstacles) > 0 {
		s.Fatalf("error = %v, obstacles = %v; want neither", err, r.Obstacles)
	}
	return r
}

// rejects expects an error or obstacle that mentions text, and no change.
func (s *site) rejects(run func(Options) (Report, error), o Options, text string) {
	s.Helper()
	before := s.files("/")
	if r, err := run(o); !strings.Contains(fmt.Sprint(err, r.Obstacles), text) {
		s.Errorf("expected %q, got %v and %q", text, err, r.Obstacles)
	}
	if !maps.Equal(s.files("/"), before) {
		s.Errorf("files were changed despite %q", text)
	}
}
