package schema

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/scanner"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

const rootFile = "schema"

// supportedEdition is the only one that the parser has.
const supportedEdition = "2023"

// protoFiles links a .proto file with its imports. It uses protocompile's parser and not
// its compiler, whose initialization would delay every start of the broker.
type protoFiles struct {
	*parsing
	documents   []document
	linked      protoregistry.Files
	begun       map[string]bool
	written     *descriptorpb.FileDescriptorProto // the root, if it is text
	messageSets bool                              // whether any file has one
}

func (p *parsing) protobuf(text string) (*protobufCodec, error) {
	documents := slices.Concat([]document{{rootFile, text}}, p.references, builtinImports)
	f := &protoFiles{parsing: p, documents: documents, begun: map[string]bool{}}
	if p.strict && strings.TrimSpace(text) == "" {
		return nil, errors.New("it is empty")
	}
	file, err := f.link(rootFile)
	if err != nil {
		return nil, err
	}
	// An Any may hold one of these without an import. A name that the schema defines itself conflicts, and stays its own.
	for _, known := range commonImports {
		_, _ = f.register(known)
	}
	c := &protobufCodec{file: file, written: f.written, messageSets: f.messageSets, types: dynamicpb.NewTypes(&f.linked)}
	c.resolved = protodesc.ToFileDescriptorProto(file)
	return c, interpretCustomOptions(c.resolved, c.types, p.tokens)
}

func (f *protoFiles) link(name string) (protoreflect.FileDescriptor, error) {
	if file, err := f.linked.FindFileByPath(name); err == nil {
		return file, nil
	}
	if known := f.compiledImport(name); known != nil {
		for i := range known.Imports().Len() {
			if _, err := f.link(known.Imports().Get(i).Path()); err != nil {
				return nil, err
			}
		}
		return f.register(known)
	}

	if f.begun[name] {
		return nil, fmt.Errorf("the imports of %.200s form a cycle", name)
	}
	f.begun[name] = true
	source, err := f.read(name)
	if err != nil {
		return nil, err
	}
	if !namesFit(source.ProtoReflect(), len(source.GetPackage())) {
		return nil, errLongName
	}

	for _, imported := range source.Dependency {
		if _, err := f.link(imported); err != nil {
			return nil, err
		}
	}

	if hideMessageSets(source.MessageType) {
		f.messageSets = true
	}
	file, err := protodesc.NewFile(source, &f.linked)
	if err != nil && qualifyTypes(source, &f.linked) {
		file, err = protodesc.NewFile(source, &f.linked)
	}
	if err == nil && file.Syntax() == protoreflect.Editions {
		// Features apply only to a field whose kind is known beforehand.
		file, err = protodesc.NewFile(protodesc.ToFileDescriptorProto(file), &f.linked)
	}
	if err != nil {
		return nil, err
	}
	return f.register(file)
}

func (f *protoFiles) register(file protoreflect.FileDescriptor) (protoreflect.FileDescriptor, error) {
	if linked, err := f.linked.FindFileByPath(file.Path()); err == nil {
		return linked, nil
	}
	return file, f.linked.RegisterFile(file)
}

// compiledImport returns the built-in descriptor to use for an import, or nil.
func (f *protoFiles) compiledImport(name string) protoreflect.FileDescriptor {
	if known := findFile(commonImports, name); known != nil {
		return known
	}
	if slices.ContainsFunc(f.references, func(d document) bool { return d.name == name }) {
		return nil
	}
	return findFile(rareImports, name)
}

// hideMessageSets turns each MessageSet, which the library rejects, into an ordinary message, and
// reports whether there was one. The option stays as an uninterpreted one until after linking.
func hideMessageSets(messages []*protoMessage) (found bool) {
	const end = int32(protowire.MaxValidNumber) + 1
	for _, m := range messages {
		found = hideMessageSets(m.NestedType) || found
		if !m.Options.GetMessageSetWireFormat() {
			continue
		}
		found = true
		name := &descriptorpb.UninterpretedOption_NamePart{NamePart: new("message_set_wire_format"), IsExtension: new(false)}
		hidden := &option{Name: []*descriptorpb.UninterpretedOption_NamePart{name}, IdentifierValue: new("true")}
		m.Options.MessageSetWireFormat = nil
		m.Options.UninterpretedOption = append(m.Options.UninterpretedOption, hidden)
		m.ExtensionRange = slices.DeleteFunc(m.ExtensionRange, func(r *descriptorpb.DescriptorProto_ExtensionRange) bool {
			return r.GetStart() >= end
		})
		for _, r := range m.ExtensionRange {
			r.End = new(min(r.GetEnd(), end))
		}
	}
	return found
}

// eachChild calls visit with each message in a message, other than in its maps.
func eachChild(m protoreflect.Message, visit func(protoreflect.FieldDescriptor, protoreflect.Message)) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil || f.IsMap():
		case f.IsList():
			for i := range v.List().Len() {
				visit(f, v.List().Get(i).Message())
			}
		default:
			visit(f, v.Message())
		}
		return true
	})
}

// namesFit checks the length of the full names within a descriptor, whose own has this length.
func namesFit(descriptor protoreflect.Message, length int) bool {
	fit := length <= maxName
	eachChild(descriptor, func(_ protoreflect.FieldDescriptor, child protoreflect.Message) {
		if named, ok := child.Interface().(interface{ GetName() string }); ok {
			fit = fit && namesFit(child, length+1+len(named.GetName()))
		}
	})
	return fit
}

func (f *protoFiles) read(name string) (_ *descriptorpb.FileDescriptorProto, err error) {
	var text string
	if i := slices.IndexFunc(f.documents, func(d document) bool { return d.name == name }); i >= 0 {
		text = f.documents[i].text
	} else if text, err = f.readFile(name); err != nil {
		return nil, fmt.Errorf("import %.200s: %w", name, err)
	}

	// Some clients register a compiled descriptor, in base64, instead of the source.
	if data, err := base64.StdEncoding.DecodeString(text); err == nil && len(data) > 0 {
		return f.compiled(name, data)
	}

	text = withLineFeeds(text)
	if err := countTokens(text, f.tokens); err != nil {
		return nil, err
	}

	// A registry prints the map entries of a compiled schema as messages, which protoc rejects.
	// protoc only warns of a reserved name that no field could have.
	problems := reporter.NewHandler(reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		text := err.Error()
		oddName := strings.Contains(text, "reserved name") && strings.HasSuffix(text, "is not a valid identifier")
		if oddName || strings.Contains(text, "map_entry option should not be set") {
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
	if source.Syntax == nil && tree.Syntax != nil {
		source.Syntax = new("proto2")
	}
	if arrangeMapEntries(source.MessageType); name == rootFile {
		f.written = proto.CloneOf(source)
	}
	return source, interpretStandardOptions(source)
}

func (f *protoFiles) compiled(name string, data []byte) (*descriptorpb.FileDescriptorProto, error) {
	file := new(descriptorpb.FileDescriptorProto)
	scan := wireScan{left: f.tokens, fieldCost: 1}
	err := scan.message(data, file.ProtoReflect().Descriptor(), maxDepth-maxProtoDepth-4)
	if err == nil {
		err = proto.UnmarshalOptions{Resolver: new(protoregistry.Types)}.Unmarshal(data, file)
	}
	if err != nil {
		return nil, fmt.Errorf("read as a file descriptor in base64: %w", err)
	}
	file.Name, file.SourceCodeInfo = &name, nil
	return file, nil
}

// newProtoScanner returns Go's scanner, whose lexical rules are close enough to Protobuf's.
// The parser reports what is wrong with a token.
func newProtoScanner(text string) *scanner.Scanner {
	s := new(scanner.Scanner).Init(strings.NewReader(text))
	s.Mode = scanner.ScanIdents | scanner.ScanFloats | scanner.ScanChars | scanner.ScanStrings | scanner.ScanComments
	s.Error = func(*scanner.Scanner, string) {}
	return s
}

// countTokens bounds what the parser will allocate, and checks the edition.
func countTokens(text string, left *budget) error {
	s := newProtoScanner(text)
	depth := 0
	begun := false // whether there was a token other than a comment
	inEdition := false
	for token := s.Scan(); token != scanner.EOF; token = s.Scan() {
		if !begun && token != scanner.Comment {
			begun = true
			inEdition = s.TokenText() == "edition"
		}

		switch token {
		case scanner.String, scanner.Char:
			// The parser would stop at the first keyword of a later edition, without naming it.
			edition := strings.Trim(s.TokenText(), `"'`)
			if inEdition && edition != supportedEdition {
				return fmt.Errorf("edition %.20s is not supported; use proto2, proto3 or edition %s", edition, supportedEdition)
			}
			inEdition = false
		case '{', '[', '<':
			depth++
		case '}', ']', '>':
			depth--
		case scanner.Ident, scanner.Int, scanner.Float:
			if len(s.TokenText()) > maxName {
				return errLongName
			}
		}

		if depth > 2*maxProtoDepth { // messages, and the values of options
			return fmt.Errorf("line %d is nested deeper than %d levels", s.Line, 2*maxProtoDepth)
		}
		if err := left.spend(1); err != nil {
			return err
		}
	}
	return left.spend(s.Pos().Line / 8)
}

// arrangeMapEntries moves the map entries that the parser has added to the end: message
// indexes count only the messages of the text.
func arrangeMapEntries(messages []*descriptorpb.DescriptorProto) {
	var added []*descriptorpb.DescriptorProto
	written := messages[:0]
	for _, m := range messages {
		if m.Options.GetMapEntry() {
			added = append(added, m)
			continue
		}
		written = append(written, m)
		arrangeMapEntries(m.NestedType)
	}
	copy(messages[len(written):], added)
}

// serialized leaves out the options that no import defines, which a client could not link.
func (c *protobufCodec) serialized() (string, error) {
	file := proto.CloneOf(c.resolved)
	file.Name = new("default")
	eachOptions(file.ProtoReflect(), "", func(_, options protoreflect.Message, _ protoreflect.FullName) {
		options.Clear(uninterpretedField(options))
	})
	data, err := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(file)
	return base64.StdEncoding.EncodeToString(data), err
}
