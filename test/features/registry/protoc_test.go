//go:build interop

package registry

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/schema"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protoFiles returns the names of the .proto files below a directory of a tree.
func protoFiles(t *testing.T, root, directory string) (names []string) {
	must(t, filepath.WalkDir(filepath.Join(root, directory), func(file string, _ os.DirEntry, err error) error {
		if filepath.Ext(file) == ".proto" {
			names = append(names, strings.TrimPrefix(file, root+"/"))
		}
		return err
	}))
	return names
}

//tier:release compiles many files with protoc
func TestWhatProtocCompilesIsRegisteredAndFoundByItsCompiledForm(t *testing.T) {
	t.Parallel()
	packages, includes := real.ProtoPackages(t)
	_, a := start(t)
	client, err := sr.NewClient(sr.URLs(a.url), sr.HTTPClient(a.client))
	must(t, err)
	for root, directory := range map[string]string{"testdata/protos": "shop", packages: "google", includes: "google"} {
		names := protoFiles(t, root, directory)
		if len(names) < 4 {
			t.Fatalf(".proto files in %s = %v, want at least 4", root, names)
		}
		output := filepath.Join(t.TempDir(), "descriptors")
		real.Run(t, patience, real.Protoc(t, append([]string{"-I" + root, "-I" + packages, "-o" + output}, names...)...))
		data, err := os.ReadFile(output)
		must(t, err)
		var set descriptorpb.FileDescriptorSet
		must(t, proto.Unmarshal(data, &set))

		for _, file := range set.File {
			subject := file.GetName()
			text, err := os.ReadFile(filepath.Join(root, subject))
			must(t, err)
			importer := schema.Importer{Client: client, Path: schema.ImportPath{Directories: []string{root}}, Create: true}
			s, err := importer.Schema(t.Context(), subject, schema.Source{Format: schema.Protobuf, Text: string(text)})
			must(t, err)
			id, err := client.RegisterSchema(t.Context(), subject, s, -1, -1)
			if err != nil {
				t.Errorf("registering %s failed: %v", subject, err)
				continue
			}
			compiled, err := proto.Marshal(file)
			must(t, err)
			s.Schema = base64.StdEncoding.EncodeToString(compiled)
			if found, err := client.LookupSchema(t.Context(), subject, s); err != nil || found.ID != id {
				t.Errorf("%s has id %d, and its compiled form %d: %v", subject, id, found.ID, err)
			}
		}
	}
}
