package schema

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// fileIndex finds a file by a name that it defines: an Avro type, or the $id of a JSON Schema.
type fileIndex struct {
	byName     map[string][]indexedFile
	unreadable error // of the first file that was left out
}

// indexedFile is a file that defines a name.
type indexedFile struct {
	location
	nested    bool // the definition is inside another
	directory int  // its position in the search
}

// compare puts the file first that is preferred.
func (f indexedFile) compare(other indexedFile) int {
	switch {
	case f.nested == other.nested:
		return cmp.Compare(f.directory, other.directory)
	case f.nested:
		return 1
	}
	return -1
}

// definedBy returns the file that defines a name, or no file.
func (r *resolver) definedBy(name string) (location, error) {
	if r.index == nil {
		r.buildIndex()
	}
	files := slices.SortedStableFunc(slices.Values(r.index.byName[name]), indexedFile.compare)
	if len(files) == 0 {
		return location{}, nil
	}

	first := files[0]
	for _, other := range files[1:] {
		if other.compare(first) == 0 && !r.sameText(first.file, other.file) {
			return location{}, fmt.Errorf("both %s and %s define %s; narrow the import path", first.file, other.file, name)
		}
	}
	return first.location, nil
}

// sameText recognizes the copies that build tools make.
func (r *resolver) sameText(file, other string) bool {
	a, errA := readSourceFile(file, r.format)
	b, errB := readSourceFile(other, r.format)
	return errA == nil && errB == nil && a.Text == b.Text
}

// buildIndex reads the schemas below the import path, and those beside the root. Nobody has said
// that the root's directory is one of schemas, so its subdirectories are left out.
func (r *resolver) buildIndex() {
	r.index = &fileIndex{byName: map[string][]indexedFile{}}
	for i, directory := range r.directories("", r.format) {
		visit := func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				r.index.unreadable = cmp.Or(r.index.unreadable, fmt.Errorf("%s: %w", directory, err))
			case !entry.IsDir():
				r.addToIndex(location{filepath.Join(directory, name), name}, i)
			case name != "." && (i == len(r.Directories) || strings.HasPrefix(entry.Name(), ".")):
				return fs.SkipDir
			}
			return nil
		}
		_ = fs.WalkDir(os.DirFS(directory), ".", visit) // visit records the errors
	}
}

// distinctSubject returns the path of a JSON Schema below the import path, if a schema in another
// directory could import another file under its subject (invariant 8). Otherwise it returns "".
func (r *resolver) distinctSubject(at location) string {
	if r.format != JSON {
		return ""
	}
	distinct := r.nameWithin(at.file)
	if !strings.HasSuffix(distinct, "/"+at.subject) {
		return ""
	}

	// A file that is registered under its own path gets the references that it has as an import.
	if own := r.nameWithin(r.File); own != "" && InContextOf(r.subject, own) == r.subject {
		return distinct
	}

	if r.listed == nil {
		r.listFiles()
	}
	home := strings.TrimSuffix(realPath(at.file), at.subject)
	isNamesake := func(file string) bool {
		return strings.HasSuffix(file, "/"+at.subject) && !strings.HasPrefix(file, home)
	}
	if !slices.ContainsFunc(r.listed, isNamesake) {
		return ""
	}
	return distinct
}

// listFiles leaves out hidden directories, and those that it cannot read.
func (r *resolver) listFiles() {
	for _, directory := range r.Directories {
		top := realPath(directory)
		_ = filepath.WalkDir(top, func(file string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
			case !entry.IsDir():
				r.listed = append(r.listed, file)
			case file != top && strings.HasPrefix(entry.Name(), "."):
				return fs.SkipDir
			}
			return nil
		})
	}
}

func (r *resolver) addToIndex(at location, directory int) {
	extension := filepath.Ext(at.file)
	likeRoot := extension != "" && extension == filepath.Ext(r.File)
	if FormatOf(at.file) != r.format && !likeRoot {
		return
	}
	source, err := readSourceFile(at.file, r.format)
	if err != nil {
		r.index.unreadable = cmp.Or(r.index.unreadable, err)
		return
	}

	var names []string
	if r.format == JSON {
		names = []string{outlineJSON(source.Text).id}
	} else if names = outlineAvro(source.Text).defined; len(names) > 0 {
		at.subject = names[0]
	}
	for i, name := range names {
		r.index.byName[name] = append(r.index.byName[name], indexedFile{at, i > 0, directory})
	}
}
