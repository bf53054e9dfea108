package backup

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/bucket"
)

func sealedChunkOf(store *keyedStore, first, end int64) loaded {
	k := chunkOf(partitionID{"t", 0}, first, end, 1)
	k.run = sealedRun + "a"
	return store.seal(k)
}

func keyedStoreWith(t testing.TB, secret, name string) *keyedStore {
	store, err := (&Settings{Secret: secret, KeyIterations: 1}).keyedStoreOf(name)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func TestASealedChunkOpensOnlyUnchangedUnderItsOwnNameAndKey(t *testing.T) {
	store := keyedStoreWith(t, "secret", "b")
	clear := chunkOf(partitionID{"t", 0}, 0, 3, 1)
	sealed := sealedChunkOf(store, 0, 3)
	parsed, ok := parseChunk(sealed.key())
	if got, err := store.open(stored{chunk: parsed}, slices.Clone(sealed.data)); !ok || err != nil || !bytes.Equal(got, clear.data) {
		t.Fatalf("batches of %s = %q (%v), want %q", sealed.key(), got, err, clear.data)
	}

	expectCorrupt := func(what string, store *keyedStore, k chunk, data []byte) {
		if _, err := store.open(stored{chunk: k}, slices.Clone(data)); !errors.Is(err, errCorrupt) {
			t.Errorf("error for %s = %v, want errCorrupt", what, err)
		}
	}
	for i := range sealed.data {
		flipped := slices.Clone(sealed.data)
		flipped[i] ^= 1
		expectCorrupt(fmt.Sprint("a flip at ", i), store, sealed.chunk, flipped)
		expectCorrupt(fmt.Sprint("a truncation at ", i), store, sealed.chunk, sealed.data[:i])
	}

	moved := sealed.chunk
	moved.partition++
	expectCorrupt("another partition", store, moved, sealed.data)
	expectCorrupt("another secret", keyedStoreWith(t, "other", "b"), sealed.chunk, sealed.data)
	expectCorrupt("another backup", keyedStoreWith(t, "secret", "c"), sealed.chunk, sealed.data)
	expectCorrupt("a clear chunk in a sealed run", store, clearChunk(sealed.chunk, clear.data).chunk, clear.data)
}

func TestASealedChunksNameDependsOnItsRecordsAndOnTheSecret(t *testing.T) {
	store := keyedStoreWith(t, "secret", "b")
	name := sealedChunkOf(store, 0, 3).key()
	if again := sealedChunkOf(store, 0, 3).key(); again != name {
		t.Errorf("name of the same records = %s, want %s", again, name)
	}
	if other := sealedChunkOf(keyedStoreWith(t, "other", "b"), 0, 3).key(); other == name {
		t.Errorf("name under another secret = %s, want another", other)
	}

	k, _ := parseChunk(name)
	if other := store.seal(clearChunk(k, []byte("other records"))).key(); other == name {
		t.Errorf("name of other records = %s, want another", other)
	}
}

func TestSweepsSealTheOldChunksThatTheyWriteAgain(t *testing.T) {
	m := newModel(t, 1)
	for range minMerged {
		m.round(2)
	}
	old := m.objects.Keys()

	// The packs are merged and unpacked, and then the chunks are merged.
	m.last.Sealed = true
	for range minMerged + 1 {
		m.round(2)
		old = append(old, slices.DeleteFunc(m.keys(packsPrefix), func(key string) bool { return strings.Contains(key, "-true-") })...)
		m.sweep()
		m.expectSealedBut(old)

		s := &sweep{store: m.archive.store, last: m.last, replaced: map[string]bool{}, packed: map[partitionID][]stored{}}
		must(t, s.readPacks(t.Context()))
		must(t, s.expirePacks(t.Context(), 0))
		for key := range s.replaced {
			must(t, m.archive.store.Delete(t.Context(), key))
		}
		m.expectSealedBut(old)
		m.expectRestorable(modelID(0))
	}
	if got := len(m.keys(topicsPrefix)); got == 0 || got >= 10*minMerged {
		t.Errorf("chunks of 10 partitions = %d, want merged ones", got)
	}
}

// expectSealedBut expects that only these objects have records in clear.
func (m *model) expectSealedBut(old []string) {
	m.t.Helper()
	for _, key := range m.objects.Keys() {
		if !slices.Contains(old, key) && bytes.Contains(m.objects.Peek(key), []byte(modelID(0)+"-0@")) {
			m.t.Fatalf("%s has records in clear, want none", key)
		}
	}
}

func TestASweepKeepsTheBytesOfACorruptSealedChunk(t *testing.T) {
	m := newModel(t, 0)
	store := m.archive.store
	corrupt := sealedChunkOf(store, 0, 3)
	corrupt.data[20] ^= 1
	p := &pack{seq: 1, time: time.Now()}
	must(t, writePack(t.Context(), store, p, []loaded{corrupt, sealedChunkOf(store, 3, 5)}))

	s := &sweep{store: store, last: m.last, replaced: map[string]bool{}}
	must(t, s.repack(t.Context(), []*pack{p}, true))
	if got := m.objects.Peek("b/" + corrupt.key()); !bytes.Equal(got, corrupt.data) {
		t.Errorf("the corrupt chunk = %x, want %x", got, corrupt.data)
	}
	if _, err := (stored{chunk: sealedChunkOf(store, 3, 5).chunk}).read(t.Context(), store); err != nil {
		t.Errorf("reading its neighbor: %v", err)
	}
}

func TestALeaderWithAnotherSecretUploadsNothing(t *testing.T) {
	store := newStore(t)
	s := &Service{o: Options{Destination: Destination{Settings: store.Settings}}}
	fingerprint := keyedStoreWith(t, store.Secret+"typo", "b").fingerprint()

	_, uploadErr := s.serveUpload(t.Context(), uploadRequest{Backup: "b", Fingerprint: fingerprint})
	_, packErr := s.servePack(t.Context(), packRequest{Backup: "b", Fingerprint: fingerprint})
	if !errors.Is(uploadErr, errOtherSecret) || !errors.Is(packErr, errOtherSecret) {
		t.Errorf("errors of an upload and a pack = %v and %v, want errOtherSecret", uploadErr, packErr)
	}
	if _, err := s.storeForUpload("b", keyedStoreWith(t, store.Secret, "b").fingerprint()); err != nil {
		t.Errorf("error with the same secret = %v, want none", err)
	}
}

// A directory is the fastest store, so sealing costs it the largest share.
func BenchmarkStoringChunks(b *testing.B) {
	batches := make([]byte, chunkBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(batches) // it never fails

	for _, run := range []string{"clear", sealedRun} {
		b.Run(strings.TrimSuffix(run, "."), func(b *testing.B) {
			properties := map[string]string{"backup.storage.root": b.TempDir(), secretProperty: "0123456789abcdef"}
			settings, err := ParseSettings(func(name string) string { return properties[name] })
			if err != nil {
				b.Fatal(err)
			}
			store, err := settings.keyedStoreOf("b")
			if err := errors.Join(err, bucket.Mark(b.Context(), store, "cluster")); err != nil {
				b.Fatal(err)
			}

			buffer := make([]byte, 0, 2*chunkBytes)
			b.SetBytes(chunkBytes)
			for b.Loop() {
				k := store.sealIfDue(clearChunk(chunk{topicID: "t", run: run, end: 1}, append(buffer, batches...)))
				if err := k.write(b.Context(), store); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
