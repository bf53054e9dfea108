//go:build interop

package registry

import (
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"

	"barnabas/barnabastest"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/sr"
)

func runSerializers(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out := real.Run(t, 2*patience, cmd); out != "avro ok\njson ok\nprotobuf ok\n" {
		t.Errorf("serializers' output = %q, want ok for avro, json and protobuf", out)
	}
}

func TestConfluentPythonSerializers(t *testing.T) {
	t.Parallel()
	c, a := start(t, barnabastest.WithTopic("python", 1))
	runSerializers(t, real.Python(t, "testdata/serializers.py", a.url, c.Addrs()[0]))
	// It sent descriptors. Other clients get text, and find it by text.
	a.run(`POST /subjects/shop%2Fmoney.proto {"schemaType":"PROTOBUF","schema":«syntax = "proto3"; package shop; message Money { int64 cents = 1; }»} => {"version":1}`)
}

func TestConfluentJavaScriptSerializers(t *testing.T) {
	t.Parallel()
	_, a := start(t)
	runSerializers(t, real.Node(t, "testdata/serializers.js", a.url))
}

func TestFranzGo(t *testing.T) {
	t.Parallel()
	_, a := start(t)
	client, err := sr.NewClient(sr.URLs(a.url), sr.HTTPClient(a.client))
	must(t, err)
	ctx := sr.WithParams(t.Context(), sr.Verbose)
	for _, f := range []struct {
		kind                               sr.SchemaType
		name, money, order, note, mistyped string // order has a verb for a further field
	}{
		{sr.TypeAvro, "Money", record("Money", "cents"), `{"type":"record","name":"Order","fields":[{"name":"price","type":"Money"}%s]}`,
			`,{"name":"note","type":"string","default":""}`, `,{"name":"note","type":"int"}`},
		{sr.TypeProtobuf, "money.proto", `syntax = "proto3"; message Money { int64 cents = 1; }`,
			`syntax = "proto3"; import "money.proto"; message Order { Money price = 1; %s }`, `string note = 2;`, `int32 note = 2;`},
		{sr.TypeJSON, "money.json", `{"type":"integer"}`, `{"additionalProperties":false,"properties":{"price":{"$ref":"money.json"}%s}}`,
			`,"note":{"type":"string"}`, `,"note":{"type":"integer"}`},
	} {
		for _, context := range []string{"", ".eu"} {
			ctx, subject := ctx, f.kind.String()+"-value"
			if context != "" {
				ctx = sr.InContext(ctx, context)
			}
			_, err := client.CreateSchema(ctx, f.name, sr.Schema{Type: f.kind, Schema: f.money})
			must(t, err)
			order := func(more string) sr.Schema {
				return sr.Schema{Type: f.kind, Schema: fmt.Sprintf(f.order, more), References: []sr.SchemaReference{{Name: f.name, Subject: f.name, Version: 1}}}
			}
			for i, s := range []sr.Schema{order(""), order(f.note)} {
				created, err := client.CreateSchema(ctx, subject, s)
				must(t, err)
				found, err := client.LookupSchema(ctx, subject, s)
				must(t, err)
				byID, err := client.SchemaByID(ctx, created.ID)
				must(t, err)
				again, err := client.RegisterSchema(ctx, subject, byID, -1, -1)
				must(t, err)
				if created.Version != i+1 || !reflect.DeepEqual(found, created) || !reflect.DeepEqual(byID, created.Schema) || again != created.ID {
					t.Errorf("created %+v\nfound %+v\nby id %+v\nagain %d", created, found, byID, again)
				}
			}
			verdict, err := client.CheckCompatibility(ctx, subject, -1, order(f.mistyped))
			if err != nil || verdict.Is || !strings.Contains(fmt.Sprint(verdict.Messages), "note") {
				t.Errorf(`%s: verdict = %+v, %v; want an incompatibility that names "note"`, subject, verdict, err)
			}
			_, err = client.CreateSchema(ctx, subject, order(f.mistyped))
			if e, ok := errors.AsType[*sr.ResponseError](err); !ok || e.StatusCode != http.StatusConflict {
				t.Errorf("%s: an incompatible schema gives %v", subject, err)
			}
			must(t, client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone}, subject)[0].Err)
			_, err = client.CreateSchema(ctx, subject, order(f.mistyped))
			must(t, err)
			if referrers, err := client.SchemaReferences(ctx, f.name, 1); err != nil || len(referrers) != 3 {
				t.Errorf("%s is referenced by %+v, %v", f.name, referrers, err)
			}
			for _, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete} {
				if versions, err := client.DeleteSubject(ctx, subject, how); err != nil || !slices.Equal(versions, []int{1, 2, 3}) {
					t.Errorf("%s: deleted versions = %v, %v; want [1 2 3]", subject, versions, err)
				}
			}
		}
	}
}
