package schema

import (
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const rootFile = "schema"

// protoFiles links a .proto file with its imports. It uses protocompile's parser and not
// its compiler, whose initialization would delay every start of the broker.
type protoFiles struct {
	documents []document
	dir       string
	linked    protoregistry.Files
	begun     map[string]bool
}

func parseProtobuf(text string, references []document, dir string) (*protobufCodec, error) {
	f := &protoFiles{documents: slices.Concat([]document{{rootFile, text}}, references, builtinImports), dir: dir, begun: map[string]bool{}}
	for _, known := range []protoreflect.FileDescriptor{
		anypb.File_google_protobuf_any_proto, descriptorpb.File_google_protobuf_descriptor_proto, durationpb.File_google_protobuf_duration_proto,
		emptypb.File_google_protobuf_empty_proto, fieldmaskpb.File_google_protobuf_field_mask_proto, structpb.File_google_protobuf_struct_proto,
		timestamppb.File_google_protobuf_timestamp_proto, wrapperspb.File_google_protobuf_wrappers_proto,
	} {
		if err := f.linked.RegisterFile(known); err != nil {
			return nil, err
		}
	}
	file, err := f.link(rootFile)
	return &protobufCodec{file, dynamicpb.NewTypes(&f.linked)}, err
}

func (f *protoFiles) link(name string) (protoreflect.FileDescriptor, error) {
	if file, err := f.linked.FindFileByPath(name); err == nil {
		return file, nil
	}
	if f.begun[name] || len(f.begun) > maxReferences {
		return nil, fmt.Errorf("the imports of %s form a cycle or exceed %d files", name, maxReferences)
	}
	f.begun[name] = true
	source, err := f.read(name)
	if err != nil {
		return nil, err
	}
	for _, imported := range source.Dependency {
		if _, err := f.link(imported); err != nil {
			return nil, err
		}
	}
	file, err := protodesc.NewFile(source, &f.linked)
	if err != nil {
		return nil, err
	}
	return file, f.linked.RegisterFile(file)
}

func (f *protoFiles) read(name string) (_ *descriptorpb.FileDescriptorProto, err error) {
	var text string
	if i := slices.IndexFunc(f.documents, func(d document) bool { return d.name == name }); i >= 0 {
		text = f.documents[i].text
	} else if f.dir == "" || !filepath.IsLocal(name) {
		return nil, fmt.Errorf("import %s is not among the schema's references", name)
	} else if text, err = readText(filepath.Join(f.dir, name)); err != nil {
		return nil, err
	}
	// Some clients register a compiled descriptor, in base64, instead of the source.
	if data, err := base64.StdEncoding.DecodeString(text); err == nil && text != "" {
		compiled := new(descriptorpb.FileDescriptorProto)
		err = proto.Unmarshal(data, compiled)
		compiled.Name = &name
		return compiled, err
	}
	// A registry prints the map entries of a compiled schema as messages, which protoc rejects.
	problems := reporter.NewHandler(reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		if strings.Contains(err.Error(), "map_entry option should not be set") {
			return nil
		}
		return err
	}, nil))
	tree, err := parser.Parse(name, strings.NewReader(text), problems)
	if err != nil {
		return nil, err
	}
	result, err := parser.ResultFromAST(tree, true, problems)
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) {
		return nil, err
	}
	source := result.FileDescriptorProto()
	allowAliases(source.EnumType, source.MessageType)
	arrangeMapEntries(source.MessageType)
	return source, nil
}

// arrangeMapEntries marks the map entries that the text spells out, and moves those that
// the parser has added to the end: message indexes count only the messages of the text.
func arrangeMapEntries(messages []*descriptorpb.DescriptorProto) {
	var added []*descriptorpb.DescriptorProto
	written := messages[:0]
	for _, m := range messages {
		if m.Options.GetMapEntry() {
			added = append(added, m)
			continue
		}
		written = append(written, m)
		for _, option := range m.Options.GetUninterpretedOption() {
			if option.Name[0].GetNamePart() == "map_entry" && option.GetIdentifierValue() == "true" {
				m.Options.MapEntry = new(true)
			}
		}
		arrangeMapEntries(m.NestedType)
	}
	copy(messages[len(written):], added)
}

// allowAliases stands in for the one option without which a valid file does not link. The
// parser has rejected aliases that lack it.
func allowAliases(enums []*descriptorpb.EnumDescriptorProto, messages []*descriptorpb.DescriptorProto) {
	for _, e := range enums {
		numbers := map[int32]bool{}
		for _, v := range e.Value {
			numbers[v.GetNumber()] = true
		}
		if len(numbers) < len(e.Value) {
			e.Options = &descriptorpb.EnumOptions{AllowAlias: new(true)}
		}
	}
	for _, m := range messages {
		allowAliases(m.EnumType, m.NestedType)
	}
}
