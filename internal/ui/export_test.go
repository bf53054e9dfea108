package ui

import (
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheExportCommandHasTheWholeSearch(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("t", 3))
	plain, k := serveCluster(t, c)
	for _, partition := range []int32{0, 0, 1, 2, 2} {
		must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: partition}).FirstErr())
	}

	schemaFile := filepath.Join(t.TempDir(), "t-value.avsc")
	must(t, os.WriteFile(schemaFile, []byte(`"string"`), 0o600))
	decoding := serve(t, Options{Bootstrap: c.Addrs()[0], SchemaDir: filepath.Dir(schemaFile),
		SchemaRegistry: "http://ui:secret@127.0.0.1:1", TokenFile: writeFile(t, testToken)})

	for _, test := range []struct {
		server *Server
		query  string
		want   []string
	}{
		{plain, "keys=hex&case=match", []string{""}},
		{plain, "from=time&at=1706666400500&partition=1", []string{" --partition 1 --since 2024-01-31T02:00:00.5Z"}},
		{plain, "from=offset&at=1", []string{" --partition 0 --offset 1-", " --partition 2 --offset 1-"}},
		{plain, "from=offset&at=1&partition=1", nil},
		{plain, "filter=-5&keys=integer&case=match", []string{" --where=-5 --match-case --property key.format=integer"}},
		{plain, "filter=" + url.QueryEscape("it's $HOME"), []string{` --where 'it'\''s $HOME'`}},
		{decoding, "filter=x", []string{" --where x --property value.schema.file=" + schemaFile + " --property schema.registry.url=http://127.0.0.1:1"}},
	} {
		var want []string
		for _, selection := range test.want {
			want = append(want, "barnabas consume --topic t"+selection+" --raw -o json --bootstrap-server "+c.Addrs()[0])
		}
		if got := get[[]string](t, test.server, "export?name=t&"+test.query, "Authorization: Bearer "+testToken); !slices.Equal(got, want) {
			t.Errorf("%s: commands = %q, want %q", test.query, got, want)
		}
	}
}
