package kraft

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
)

func (s *site) stored(path string) []byte {
	s.Helper()
	st, err := (&node{Options: s.options()}).readSingleStore()
	if st == nil {
		s.Fatalf("metadata store = nil, %v; want the imported one", err)
	}
	return st.Data(path)
}

// isKafkas expects the files of original, and others only where Kafka ignores them.
func (s *site) isKafkas(original map[string]string) {
	s.Helper()
	now := s.files("/")
	maps.DeleteFunc(now, func(path, _ string) bool {
		return strings.HasSuffix(path, lockFile) || strings.HasSuffix(path, ".tmp") || strings.HasSuffix(path, undoFile)
	})
	if !maps.Equal(now, original) {
		s.Fatalf("the files differ from Kafka's: %.50q", now)
	}
}

func (s *site) isImported() {
	s.Helper()
	s.must(CheckStart(s.fs, s.options().Config, false))
	converted := strings.Count(s.read("/a/meta.properties")+s.read("/b/meta.properties"), "version=0")
	if converted != 2 || s.stored("/brokers/topics/app-events") == nil || s.read(logDir) != importedText {
		s.Fatalf("the import is incomplete: %.50q", s.files("/"))
	}
}

//race:off tries a fault at each step
func TestACrashAtEachStepLeavesBothWaysOpen(t *testing.T) {
	s, rng := newSite(t, "3.3"), rand.New(rand.NewPCG(1, 1))
	original, o := s.files("/"), s.options()
	var crashed []*vfs.Mem
	o.FS = vfs.NewFaulty(s.fs, func(op vfs.Op, _ string, _ int) error {
		if op != vfs.OpRead && op != vfs.OpStat && op != vfs.OpReadDir {
			crashed = append(crashed, s.fs.CrashClone(vfs.KillProcess, rng), s.fs.CrashClone(vfs.LoseUnsynced, rng))
		}
		return nil
	})
	s.succeeds(Import, o)
	s.succeeds(Undo, o)
	for _, disk := range crashed {
		s.fs = disk.CrashClone(vfs.KillProcess, rng)
		if strings.Contains(s.read("/a/meta.properties"), "version=1") {
			s.isKafkas(original)
		} else if CheckStart(s.fs, o.Config, true) == nil {
			s.isImported()
		}
		o.FS = s.fs
		s.succeeds(Import, o)
		s.isImported()
		s.fs, o.FS = disk, disk
		s.succeeds(Undo, o)
		s.isKafkas(original)
	}
}

func TestWhatCannotBeServedIsNamedBeforeAnyChange(t *testing.T) {
	for want, value := range map[string][]byte{
		"topic private uses Kafka's tiered": encode(configRecord, 2, "private", "remote.storage.enable", "true"),
		"metadata.version 34":               encode(featureLevel, metadataVersion, int16(34)),
		"feature vendor.version=1":          encode(featureLevel, "vendor.version", int16(1)),
		"type 99":                           encode(99),
		"type 3, version 3":                 {1, partitionRecord, 3},
		"migrating from ZooKeeper":          encode(migrationState, 1),
		"password.encoder.secret":           encode(configRecord, 4, "2", "listener.name.a.ssl.key.password", "x"),
		"U+2AFD is reserved":                encode(aclRecord, wire.UUID{1}, 3, "team\u2afdapp", 3, "User:a", "*", 3, 2),
		"no valid znode name":               encode(aclRecord, wire.UUID{1}, 3, "..", 3, "User:a", "*", 3, 2),
		"range 127.0.0.0/8":                 encode(aclRecord, wire.UUID{1}, 2, "t", 3, "User:a", "127.0.0.0/8", 3, 2),
	} {
		s := newSite(t, "4.4")
		s.append(value)
		s.rejects(Import, s.options(), want)
	}
}

func TestMistakesAreRejected(t *testing.T) {
	for want, mistake := range map[string]func(*site){
		"belongs to node 1":  func(s *site) { s.properties["node.id"] = "2" },
		"order of log.dirs":  func(s *site) { s.properties["log.dirs"] = "/b,/a" },
		"belongs to cluster": func(s *site) { s.write("/b/meta.properties", "version=1\nnode.id=1\ncluster.id=d\n") },
		"stop the node":      func(s *site) { _, err := s.fs.Lock("/b/.lock"); s.must(err) },
		"holds other data":   func(s *site) { s.replaceStore(nil) },
		"set controller.quorum.voters=1@127.0.0.1:": func(s *site) {
			s.properties["controller.quorum.voters"], s.properties["controller.quorum.bootstrap.servers"] = "", "a:1,b:1"
		},
	} {
		s := newSite(t, "3.9")
		mistake(s)
		s.rejects(Import, s.options(), want)
	}
}

func (s *site) replaceStore(nodes map[string][]byte) {
	st, err := keeper.StateOf(nodes, time.Now())
	s.must(errors.Join(err, s.fs.RemoveAll("/a/barnabas.keeper")))
	_, err = st.Save(s.fs, "/a/barnabas.keeper")
	s.must(err)
}

func TestARepeatedImportExcludesAVoter(t *testing.T) {
	s := newSite(t, "3.9")
	o := s.options()
	s.succeeds(Import, o)
	for want, excluded := range map[string][]int32{"the voters are [1 2 3]": {4}, "no majority": {2, 3}} {
		o.Excluded = excluded
		s.rejects(Import, o, want)
	}
	o.Excluded = []int32{3}
	s.succeeds(Import, o)
	if got := znode.DecodeKRaftImport(s.stored(znode.KRaftImportPath)); fmt.Sprint(got.Voters, got.Excluded) != "[1 2 3] [3]" {
		t.Errorf("stored import = %+v, want voters [1 2 3] with 3 excluded", got)
	}
}

func TestDynamicPasswordsAreEncrypted(t *testing.T) {
	const key = "listener.name.a.ssl.key.password"
	s := newSite(t, "4.4")
	s.append(encode(configRecord, 4, "2", key, "hunter2"))
	s.properties["password.encoder.secret"] = "secret"
	s.succeeds(Import, s.options())
	stored, err := znode.DecodeConfig(s.stored("/config/brokers/2"))
	if plain, _ := s.options().Config.DecodePasswords(stored); plain[key] != "hunter2" {
		t.Errorf("stored config of broker 2 = %v, %v; want a password that decrypts to hunter2", stored, err)
	}
}

func TestADryRunChangesNothing(t *testing.T) {
	s := newSite(t, "4.4")
	before, o := s.files("/"), s.options()
	o.DryRun = true
	s.succeeds(Import, o)
	if !maps.Equal(s.files("/"), before) {
		t.Error("the files have changed")
	}
}

func TestUndoNeedsTheLogsThatKafkaLeft(t *testing.T) {
	s := newSite(t, "4.4")
	original, first := s.files("/"), s.read(dataSegment)
	later := s.batch(1, 3+epochGap, nil, []byte("later"))
	s.write(dataSegment, first+strings.Repeat("\x00", 2*len(later))) // a torn end
	s.succeeds(Import, s.options())
	for batches := 1; batches <= 3; batches++ { // shorter, as long, and longer
		s.write(dataSegment, first+strings.Repeat(later, batches))
		s.rejects(Undo, s.options(), "t-0")
	}
	s.must(s.fs.RemoveAll("/b/t-0"))
	s.rejects(Undo, s.options(), "t-0")

	s.write(dataSegment, first)
	s.write("/b/new-0"+firstSegment, first)
	s.rejects(Undo, s.options(), "new-0")
	s.must(s.fs.RemoveAll("/b/new-0"))

	s.write("/b/t-0/partition.metadata", "version: 0\ntopic_id: "+wire.NewUUID().String())
	s.rejects(Undo, s.options(), "t-0")
	s.must(s.fs.Remove("/b/t-0/partition.metadata"))

	// It has copied what Kafka wrote to another replica, and was then elected.
	original[dataSegment], original[dataEpochs] = first+s.batch(1, 5, nil, make([]byte, 500)), "0\n2\n3 0\n5 1\n"
	s.write(dataSegment, original[dataSegment])
	s.write(dataEpochs, "0\n3\n3 0\n5 1\n1006 2\n")
	s.write("/b/.barnabas_generation", "1")
	s.succeeds(Undo, s.options())
	s.isKafkas(original)
}

func TestAControllerIsUndoneAfterItsBrokers(t *testing.T) {
	s := newSite(t, "4.4")
	s.properties["process.roles"], s.properties["listeners"] = "controller", "CONTROLLER://127.0.0.1:0"
	o := s.options()
	s.succeeds(Import, o)
	s.replaceStore(map[string][]byte{znode.ClusterIDPath: znode.EncodeClusterID("c"), znode.ControllerEpochPath: []byte("2")})
	s.rejects(Undo, o, "--brokers-undone")
	o.BrokersUndone = true
	s.succeeds(Undo, o)
	if !strings.Contains(fmt.Sprint(s.files(logDir)), znode.ControllerEpochPath) {
		t.Error("the znodes were not kept")
	}
}

func TestBrokersNeedTheControllersAuthorizer(t *testing.T) {
	s := newSite(t, "4.4")
	s.properties["process.roles"], s.properties["listeners"] = "controller", "CONTROLLER://127.0.0.1:0"
	var withoutACLs Report
	new(image).check(s.options().Config, &withoutACLs)
	if !strings.Contains(fmt.Sprint(withoutACLs.Warnings), "authorizer.class.name") {
		t.Errorf("report without ACLs = %+v, want a warning on authorizer.class.name", withoutACLs)
	}
	delete(s.properties, "authorizer.class.name")
	s.succeeds(Import, s.options())

	s = newSite(t, "4.4")
	delete(s.properties, "authorizer.class.name")
	s.rejects(Import, s.options(), "set authorizer.class.name")
}

func TestTheStartConfigHasDynamicKeyStores(t *testing.T) {
	const key = "listener.name.plaintext.ssl.keystore.location"
	s := newSite(t, "4.4")
	s.properties[key] = "/removed.jks"
	s.append(encode(configRecord, 4, "1", key, "/renewed.jks"))
	c, complete := StartConfig(s.options())
	if !complete || c.ForListener("PLAINTEXT").String("ssl.keystore.location") != "/renewed.jks" {
		t.Errorf("key store in the start config = %+v, complete = %t; want /renewed.jks and true", c.Describe([]string{key}), complete)
	}
}

func TestAnUndoInAnotherMetadataDirectoryFails(t *testing.T) {
	for _, logDirs := range []string{"/b", "/b,/a"} {
		s := newSite(t, "4.4")
		s.properties["metadata.log.dir"] = "/a"
		s.properties["log.dirs"] = logDirs
		asImported := s.options()
		s.succeeds(Import, asImported)
		delete(s.properties, "metadata.log.dir")
		r, err := Undo(s.options())
		if r.Done || !strings.Contains(fmt.Sprint(err), "metadata.log.dir") {
			t.Errorf("log.dirs=%s: %+v, %v", logDirs, r, err)
		}
		s.succeeds(Undo, asImported)
	}
}

func TestAnImportNamesTheTimestampLimitOfKafka4(t *testing.T) {
	const key = "log.message.timestamp.after.max.ms"
	warns := func(s *site) bool {
		r, err := Import(s.options())
		s.must(err)
		return strings.Contains(fmt.Sprint(r.Warnings), key+"=3600000")
	}
	if !warns(newSite(t, "4.4")) || warns(newSite(t, "3.9")) {
		t.Error("only an import from Kafka 4 should warn")
	}
	s := newSite(t, "4.4")
	s.properties[key] = "1000"
	if warns(s) {
		t.Error("the warning ignores the property")
	}
}

func TestNothingOfKafkasIsDeletedFromKeeperDir(t *testing.T) {
	s := newSite(t, "4.4")
	s.properties["keeper.dir"] = "/"
	s.properties["log.dirs"] = "/a,/b,/spare"
	s.write("/spare/meta.properties", "version=1\nnode.id=1\ncluster.id=c\ndirectory.id=spare\n")
	kept := []string{"/spare/t-1" + firstSegment, "/snapshot.orders-0" + firstSegment, "/quorum.votes-1" + firstSegment,
		"/version-2.events-0" + firstSegment, "/version-2.before-quorum-0" + firstSegment, "/secret.txt", "/lock.sh"}
	for _, path := range kept {
		s.write(path, s.read(dataSegment))
	}
	original := s.files("/")

	s.succeeds(Import, s.options())
	s.isImported()
	s.succeeds(Undo, s.options())
	s.isKafkas(original)
}

func TestALogDirectoryIsRejectedAsKeeperDir(t *testing.T) {
	for _, dir := range []string{"/a", "/b/", "/b/t-0", logDir} {
		s := newSite(t, "4.4")
		s.properties["keeper.dir"] = dir
		s.write("/b/snapshot.orders-0"+firstSegment, s.read(dataSegment))
		s.write("/b/version-2"+firstSegment, s.read(dataSegment))
		s.rejects(Import, s.options(), "choose another keeper.dir")
	}
}
