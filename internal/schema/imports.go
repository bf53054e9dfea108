package schema

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ImportPath is where the files are that a schema refers to.
type ImportPath struct {
	Directories []string // searched first
	File        string   // the schema's own, or empty

	subject string       // under which the schema is registered, if that is known
	warn    func(string) // optional
}

// directories returns where a file is sought. A Protobuf import that has a directory is relative
// to the root of a tree of files, which may be any directory above the importing one.
func (p ImportPath) directories(name string, format Format) []string {
	found := slices.Clone(p.Directories)
	if p.File == "" {
		return found
	}
	found = append(found, filepath.Dir(p.File))
	inTree := format == Protobuf && strings.Contains(name, "/") && FormatOf(name) == Protobuf
	directory, err := filepath.Abs(filepath.Dir(p.File))
	for inTree && err == nil && directory != filepath.Dir(directory) {
		directory = filepath.Dir(directory)
		found = append(found, directory)
	}
	return found
}

// search returns the first file with a name, or "".
func (p ImportPath) search(name string, format Format) string {
	if !filepath.IsLocal(name) {
		return ""
	}
	for _, directory := range p.directories(name, format) {
		if file := filepath.Join(directory, name); exists(file) {
			return file
		}
	}
	return ""
}

// exists leaves any other error for reading the file to report.
func exists(file string) bool {
	_, err := os.Stat(file)
	return !errors.Is(err, fs.ErrNotExist)
}

// nameWithin returns the name of a file relative to the first of the Directories that has it, or "".
func (p ImportPath) nameWithin(file string) string {
	for _, directory := range p.Directories {
		name, err := filepath.Rel(realPath(directory), realPath(file))
		if err == nil && filepath.IsLocal(name) {
			return filepath.ToSlash(name)
		}
	}
	return ""
}

// realPath returns a path that is absolute and has no symbolic links, as far as that is possible.
func realPath(file string) string {
	if absolute, err := filepath.Abs(file); err == nil {
		file = absolute
	}
	if target, err := filepath.EvalSymlinks(file); err == nil {
		return target
	}
	return file
}

// Resolve adds to a schema the local files that it refers to, as references with their own.
// A name among given is not sought, and becomes a reference without text or subject. What is
// missing is mostly left for a parser to report, since a given reference may define it.
func (p ImportPath) Resolve(root Source, given ...string) (Source, error) {
	r := resolver{ImportPath: p, format: root.Format, given: given, memory: memoryBudget(MaxMemory),
		files: map[string]*localFile{}}
	f := &localFile{Source: root, file: p.File}
	err := r.resolve(f)
	return f.Source, err
}

// resolver is the state of one call to Resolve.
type resolver struct {
	ImportPath
	format Format
	given  []string
	memory *budget
	files  map[string]*localFile // by subject
	index  *fileIndex            // nil until a name is sought that is no path
	listed []string              // the real paths of the files below Directories; nil until distinctSubject needs them
}

// location is a file with the subject under which it is registered. The root has no subject.
type location struct{ file, subject string }

// localFile is a schema whose references are being added, or have been.
type localFile struct {
	Source
	location
	complete bool

	// Of a JSON Schema; see addAliases.
	id     string
	names  map[string]string
	height int // the length of its longest chain of imports
}

// localImport is a name in a schema and where it leads. A given reference has no location.
type localImport struct {
	name string
	location
}

func (r *resolver) resolve(f *localFile) error {
	imports, err := r.importsOf(f)
	if err != nil {
		return err
	}

	for _, imported := range imports {
		if slices.ContainsFunc(f.References, func(other Reference) bool { return other.Name == imported.name }) {
			continue
		}
		reference := Reference{Name: imported.name, Subject: imported.subject, Source: Source{Format: r.format}}
		if imported.file != "" {
			if reference.Source, err = r.load(imported.location); err != nil {
				return err
			}
			reference.Distinct = r.distinctSubject(imported.location)
		}
		f.References = append(f.References, reference)
	}

	f.complete = true
	if r.format == JSON {
		return r.addAliases(f)
	}
	return nil
}

// load returns a file with its references.
func (r *resolver) load(at location) (Source, error) {
	switch known := r.files[at.subject]; {
	case known == nil:
	case realPath(known.file) != realPath(at.file):
		return Source{}, fmt.Errorf("%s and %s would both be registered as %s; rename one", known.file, at.file, at.subject)
	case !known.complete:
		return Source{}, fmt.Errorf("%s refers to itself, directly or through other files, which a registry cannot store", at.subject)
	default:
		return known.Source, nil
	}

	source, err := readSourceFile(at.file, r.format)
	if err != nil {
		return Source{}, err
	}
	f := &localFile{Source: source, location: at}
	r.files[at.subject] = f
	err = r.resolve(f)
	return f.Source, err
}

func (r *resolver) importsOf(f *localFile) ([]localImport, error) {
	if err := r.memory.spendDocument(f.Text); err != nil {
		return nil, err
	}
	switch r.format {
	case Protobuf:
		return r.protobufImports(f)
	case JSON:
		return r.jsonImports(f)
	}
	return r.avroImports(f)
}

func (r *resolver) protobufImports(f *localFile) (imports []localImport, err error) {
	files := protoFiles{parsing: &parsing{tokens: r.memory}, documents: []document{{f.subject, f.Text}}}
	parsed, err := files.read(f.subject)
	// The root's errors are left for the registry, which may be another's and know more syntax.
	if isRoot := f.subject == ""; err != nil && !isRoot {
		return nil, err
	}

	for _, name := range parsed.GetDependency() {
		if slices.Contains(r.given, name) {
			imports = append(imports, localImport{name: name})
			continue
		}
		if isBuiltin(name) {
			continue
		}

		at, err := r.locate(f, name, name)
		if err != nil {
			return nil, err
		}
		if at.file != "" {
			imports = append(imports, localImport{name, at})
		}
	}
	return imports, nil
}

// locate finds the file that has a name in the import path. If the name leaves its directory, it
// follows the written path from the importing file instead, but only within the import path (invariant 6).
func (r *resolver) locate(from *localFile, name, written string) (location, error) {
	if !strings.HasPrefix(name, "../") {
		return location{r.search(name, r.format), name}, nil
	}

	file := filepath.Join(filepath.Dir(from.file), written)
	if subject := r.nameWithin(file); from.file != "" && subject != "" && exists(file) {
		return location{file, subject}, nil
	}
	if len(r.given) > 0 {
		return location{}, nil
	}
	return location{}, fmt.Errorf("import %s: %w, nor a file within the import path; .. is followed only there", written, errNoReference)
}
