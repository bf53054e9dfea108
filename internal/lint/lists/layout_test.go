package lists

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// compare reports the names that a list lacks, repeats, or has in excess.
func compare(t *testing.T, list string, listed, want []string) {
	t.Helper()
	for _, name := range want {
		if !slices.Contains(listed, name) {
			t.Errorf("%s lacks %s; add it", list, name)
		}
	}

	for i, name := range listed {
		if !slices.Contains(want, name) {
			t.Errorf("%s has %s, which does not exist or does not belong there; rename or remove it", list, name)
		} else if slices.Contains(listed[:i], name) {
			t.Errorf("%s has %s twice; remove one", list, name)
		}
	}
}

var goFileName = regexp.MustCompile(`\w+\.go\b`)

// listedFiles returns the file names in the table of a package comment's section "Files".
func listedFiles(t *testing.T, doc string) (files []string) {
	t.Helper()
	_, section, _ := strings.Cut(parse(t, doc).Doc.Text(), "\n# Files\n")
	section, _, _ = strings.Cut(section, "\n# ")
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "\t") {
			files = append(files, goFileName.FindAllString(line, -1)...)
		}
	}
	return files
}

func TestPackageCommentsListTheirFiles(t *testing.T) {
	for _, dir := range []string{"internal/api", "internal/storage"} {
		doc := dir + "/doc.go"
		var want []string
		for _, file := range sourceFiles(t, dir) {
			registersAPI := strings.Contains(read(t, file), "register(API{")
			if file != doc && !registersAPI {
				want = append(want, path.Base(file))
			}
		}
		compare(t, "the section Files of "+doc, listedFiles(t, doc), want)
	}
}

// summarized are the directories whose row says "one per ..." in place of a list.
var summarized = []string{"operation", "service", "tool"}

var (
	architectureRow = regexp.MustCompile("(?m)^\\| `(\\w+)` \\|(.*?)\\|")
	quotedName      = regexp.MustCompile("`(\\w+)`")
)

// packagesByDirectory returns the directories of internal/, each with the names of the packages at any depth below it.
func packagesByDirectory(t *testing.T) map[string][]string {
	packages := map[string][]string{}
	for _, file := range goFiles(t, "internal") {
		top, below, _ := strings.Cut(strings.TrimPrefix(path.Dir(file), "internal/"), "/")
		found := packages[top]
		if below != "" && !slices.Contains(found, path.Base(below)) {
			found = append(found, path.Base(below))
		}
		packages[top] = found
	}
	return packages
}

func TestTheArchitectureListsEveryPackage(t *testing.T) {
	const page = "docs/internals/architecture.md"
	table, _, _ := strings.Cut(read(t, page), "\n## ")
	packages := packagesByDirectory(t)

	var rows []string
	for _, row := range architectureRow.FindAllStringSubmatch(table, -1) {
		dir, want := row[1], packages[row[1]]
		rows = append(rows, dir)

		var listed []string
		for _, name := range quotedName.FindAllStringSubmatch(row[2], -1) {
			listed = append(listed, name[1])
		}
		if slices.Contains(summarized, dir) {
			want = slices.DeleteFunc(slices.Clone(want), func(name string) bool { return !slices.Contains(listed, name) })
		}
		compare(t, "the row "+dir+" of "+page, listed, want)
	}
	compare(t, "the table of "+page, rows, slices.Sorted(maps.Keys(packages)))

	// The page says that its order is that of the imports.
	var layers []string
	for _, layer := range names(t, "internal/lint/lint_test.go", "layers") {
		if dir, ok := strings.CutPrefix(layer, "internal/"); ok {
			layers = append(layers, dir)
		}
	}
	if want := append(layers, "lint"); !slices.Equal(rows, want) {
		t.Errorf("rows of %s = %v, want the order of layers in internal/lint: %v", page, rows, want)
	}
}
