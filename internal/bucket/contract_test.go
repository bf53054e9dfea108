package bucket_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/bucket/memory"
)

func parse(properties string) (bucket.Settings, error) {
	values := map[string]string{}
	for property := range strings.FieldsSeq(properties) {
		key, value, _ := strings.Cut(property, "=")
		values["p."+key] = value
	}
	return bucket.ParseSettings("p.", func(key string) string { return values[key] })
}

func directory(t *testing.T, root string) bucket.Store {
	settings, err := parse("key.prefix=a/b- storage.root=" + root)
	expect(t, err, nil)
	s, err := settings.Open("store")
	expect(t, err, nil)
	return s
}

func expect(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got error %v, want %v", err, want)
	}
}

func write(t *testing.T, s bucket.Store, key, data string, c bucket.Condition, want error) string {
	t.Helper()
	version, err := bucket.Write(t.Context(), s, key, []byte(data), c)
	expect(t, err, want)
	return version
}

func expectKeys(t *testing.T, s bucket.Store, prefix string, want ...string) {
	t.Helper()
	var keys []string
	for object, err := range s.List(t.Context(), prefix) {
		expect(t, err, nil)
		keys = append(keys, object.Key)
	}
	if slices.Sort(keys); !slices.Equal(keys, want) {
		t.Fatalf("below %q: %q, want %q", prefix, keys, want)
	}
}

func TestMemory(t *testing.T) { contract(t, memory.New()) }

func TestDirectory(t *testing.T) {
	s := directory(t, t.TempDir())
	contract(t, s)
	staysInside(t, s)
	missing := directory(t, filepath.Join(t.TempDir(), "unmounted"))
	if _, err := bucket.Write(t.Context(), missing, "k", nil, bucket.Condition{}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("write below a missing root: error = %v, want ErrNotExist", err)
	}
	isNotEmpty(t, missing)
}

// isNotEmpty checks that a store that does not work cannot be taken for an empty one.
func isNotEmpty(t *testing.T, s bucket.Store) {
	t.Helper()
	_, _, readErr := bucket.Read(t.Context(), s, "k")
	_, statErr := s.Stat(t.Context(), "k")
	_, listErr := s.Children(t.Context(), "")
	for i, err := range []error{readErr, statErr, listErr} {
		if err == nil || errors.Is(err, bucket.ErrNotFound) {
			t.Errorf("request %d: error = %v, want a failure other than ErrNotFound", i, err)
		}
	}
}

func staysInside(t *testing.T, s bucket.Store) {
	for _, key := range []string{"../x", "a/../../x", "a//b", ""} {
		if _, err := bucket.Write(t.Context(), s, key, nil, bucket.Condition{}); err == nil || !strings.Contains(err.Error(), "invalid object key") {
			t.Errorf(`write of the key %q: error = %v, want "invalid object key"`, key, err)
		}
	}
}

func contract(t *testing.T, s bucket.Store) {
	ctx := t.Context()
	t.Run("mark", func(t *testing.T) {
		expect(t, bucket.Verify(ctx, s, "one"), bucket.ErrUnmarked)
		expect(t, bucket.Claim(ctx, s, "one"), nil)
		expect(t, bucket.Claim(ctx, s, "two"), bucket.ErrForeign)
		expect(t, bucket.Claim(ctx, s, "one"), nil)
		expectKeys(t, s, "", "cluster")
	})
	t.Run("ranges", func(t *testing.T) {
		write(t, s, "digits", "0123456789", bucket.Condition{}, nil)
		for r, want := range map[[2]int64]string{
			{0, 1}: "0", {2, 3}: "234", {7, bucket.ToEnd}: "789", {8, 9}: "89", {10, 1}: "", {20, bucket.ToEnd}: "", {3, 0}: "",
		} {
			body, _, err := s.Get(ctx, "digits", r[0], r[1])
			expect(t, err, nil)
			if got, err := io.ReadAll(body); err != nil || string(got) != want {
				t.Errorf("range %v: %q, %v; want %q", r, got, err, want)
			}
			body.Close()
		}
		if object, err := s.Stat(ctx, "digits"); err != nil || object.Size != 10 {
			t.Errorf("Stat = %+v, %v; want size 10", object, err)
		}
	})
	t.Run("one of racing writers wins", func(t *testing.T) {
		version := ""
		for round := range 5 {
			var winners atomic.Int32
			var writers sync.WaitGroup
			for i := range 4 {
				writers.Go(func() {
					_, err := bucket.Write(ctx, s, "race", fmt.Append(nil, round, i), bucket.IfVersion(version))
					if err == nil {
						winners.Add(1)
					} else if !errors.Is(err, bucket.ErrConflict) {
						t.Errorf("losing conditional write: error = %v, want ErrConflict", err)
					}
				})
			}
			writers.Wait()
			var err error
			if _, version, err = bucket.Read(ctx, s, "race"); err != nil || winners.Load() != 1 {
				t.Fatalf("successful conditional writes = %d, read error = %v; want 1 and none", winners.Load(), err)
			}
		}
		expect(t, s.Delete(ctx, "race"), nil)
		write(t, s, "race", "late", bucket.IfVersion(version), bucket.ErrConflict)
	})
	t.Run("list and delete", func(t *testing.T) {
		for _, key := range []string{"t/a/1", "t/a/x/2", "t/ab/3", "t/c"} {
			write(t, s, key, "", bucket.Condition{}, nil)
		}
		if names, err := s.Children(ctx, "t/"); err != nil || !slices.Equal(names, []string{"a", "ab"}) {
			t.Errorf("children of t/ = %q, %v; want a and ab", names, err)
		}
		expectKeys(t, bucket.Sub(s, "t/"), "a/", "a/1", "a/x/2")
		expect(t, bucket.DeleteAll(ctx, s, "t/a/"), nil)
		expectKeys(t, s, "t/", "t/ab/3", "t/c")
		expect(t, s.Delete(ctx, "t/a/1"), nil)
		_, err := s.Stat(ctx, "t/a/1")
		expect(t, err, bucket.ErrNotFound)
	})
}

type unconditional struct{ bucket.Store }

func (u unconditional) Put(ctx context.Context, key string, r io.ReaderAt, n int64, _ bucket.Condition) (string, error) {
	return u.Store.Put(ctx, key, r, n, bucket.Condition{})
}

func TestStoreThatIgnoresConditionsIsRejected(t *testing.T) {
	s := unconditional{memory.New()}
	if err := bucket.Claim(t.Context(), s, "one"); err == nil || !strings.Contains(err.Error(), "ignores") {
		t.Fatalf("Claim = %v, want an error that says the store ignores conditions", err)
	}
	expectKeys(t, s, "")
}

func TestRepeatedAndLateWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New()
		s.SetFaults(func(memory.Op, string) memory.Fault { return memory.Fault{Repeat: true, Delay: time.Second} })
		expect(t, bucket.Claim(t.Context(), s, "one"), nil)
		s.SetFaults(func(memory.Op, string) memory.Fault { return memory.Fault{Err: io.EOF, Late: time.Second} })
		write(t, s, "late", "x", bucket.Condition{}, io.EOF)
		s.SetFaults(nil)
		expectKeys(t, s, "", "cluster")
		<-time.After(2 * time.Second)
		expectKeys(t, s, "", "cluster", "late")
	})
}

func TestInvalidSettingsNameTheProperty(t *testing.T) {
	const s3 = "storage.s3.bucket.name=bucket storage.s3.endpoint.url=http://127.0.0.1:1 "
	const azure = "storage.azure.container.name=box storage.azure.account.name=account " +
		"storage.azure.endpoint.url=http://127.0.0.1:1 "
	const signed = azure + "storage.azure.sas.token=sig=x "
	for properties, want := range map[string]string{
		"":                               "p.storage.root",
		"storage.root=x key.prefix=../":  "p.key.prefix",
		"storage.s3.bucket.name=bucket":  "p.storage.s3.region",
		s3:                               "p.storage.aws.access.key.id",
		s3 + "storage.root=x":            "only one",
		s3 + "storage.s3.endpoint.url=h": "p.storage.s3.endpoint.url",
		s3 + "storage.aws.credentials.provider.class=Mine": "Mine is not supported",

		s3 + "storage.aws.session.token=t":           "p.storage.aws.session.token needs",
		s3 + "storage.s3.storage.class=glacier":      "GLACIER cannot be read",
		"storage.root=x storage.s3.sse.kms.key.id=k": "p.storage.s3.sse.kms.key.id needs",
		s3 + azure:                                    "only one",
		"storage.azure.container.name=Upper":          "p.storage.azure.container.name",
		azure:                                         "p.storage.azure.account.key",
		azure + "storage.azure.account.key=!":         "p.storage.azure.account.key: ",
		azure + "storage.azure.sas.token=sv=1":        "p.storage.azure.sas.token must",
		azure + "storage.azure.connection.string=a=b": "set no other",
		signed + "storage.azure.endpoint.url=host":    "p.storage.azure.endpoint.url",

		"storage.azure.container.name=box storage.azure.connection.string=x": "p.storage.azure.connection.string: ",

		signed + "storage.ssl.truststore.location=missing.pem": "p.storage.ssl.truststore.location: open",
		signed + "storage.ssl.truststore.certificates=text":    "no certificate in PEM",
	} {
		if _, err := parse(properties); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("settings %s: error = %v, want %q", properties, err, want)
		}
	}
}
