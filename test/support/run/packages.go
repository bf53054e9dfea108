package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const module = "barnabas/"

// testPackage is a package that has tests.
type testPackage struct {
	path  string   // below the module's root
	tests []string // the names of its top-level tests
	// tagged is true if the interop tag adds test files. taggedTests are the tests in them.
	tagged      bool
	taggedTests []string
	// raceOff and raceBoth are the tests with those directives; see readDirectives.
	raceOff, raceBoth []string
	// long are the tests that need only Go, but are marked "//tier:interop".
	long []string
	// forRelease are the tests that are marked "//tier:release".
	forRelease []string
	// hasVariants is true if its tests do more in "make test-release" than in CI.
	hasVariants bool
	// concurrent is true if the package or its tests start a goroutine.
	concurrent bool
	// importsConcurrent is true if something that they import can start one.
	importsConcurrent bool
}

// listed is what go list prints of a package.
type listed struct {
	ImportPath, Dir                    string
	GoFiles, TestGoFiles, XTestGoFiles []string
	IgnoredGoFiles                     []string
	Imports, TestImports, XTestImports []string
}

var testFunction = regexp.MustCompile(`\nfunc ((?:Test|Fuzz|Example)\w*)\(`)

var raceDirective = regexp.MustCompile(`(?m)^//race:(\S*)(.*)\n(?:func ((?:Test|Fuzz)\w*)\()?`)

var tierDirective = regexp.MustCompile(`(?m)^//tier:(\S*)(.*)\n(?://race:.*\n)?(?:func (Test\w*)\()?`)

// readDirectives finds the lines with which the tests of a file depart from their package's rule.
// "//race:off REASON" runs the next test only without the race detector, and "//race:both REASON"
// runs it with and without. "//tier:interop REASON", above those, moves its run without the detector
// to the second tier, and "//tier:release REASON" moves it out of CI. Unlike a build tag, these do
// not make the package's tests compile again.
func (p *testPackage) readDirectives(source string) error {
	for _, m := range tierDirective.FindAllStringSubmatch(source, -1) {
		name, reason, test := m[1], m[2], m[3]
		switch {
		case test == "" || reason == "":
			return fmt.Errorf("//tier:%s needs a reason, and a test function below it", name)
		case name == "interop":
			p.long = append(p.long, test)
		case name == "release":
			p.forRelease = append(p.forRelease, test)
		default:
			return fmt.Errorf("unknown directive //tier:%s; use interop or release", name)
		}
	}

	for _, m := range raceDirective.FindAllStringSubmatch(source, -1) {
		mode, reason, test := m[1], m[2], m[3]
		switch {
		case test == "" || reason == "":
			return fmt.Errorf("//race:%s needs a reason, and a test function on the next line", mode)
		case mode == "off":
			p.raceOff = append(p.raceOff, test)
		case mode == "both":
			p.raceBoth = append(p.raceBoth, test)
		default:
			return fmt.Errorf("unknown directive //race:%s; use off or both", mode)
		}
	}
	return nil
}

// goroutineStarts are found in formatted source that starts a goroutine, or that serves HTTP, where
// each request has one.
var goroutineStarts = []string{
	"\tgo ", "{ go ", "; go ", ".Go(", "AfterFunc(", "AddCleanup(", "SetFinalizer(", "http.ResponseWriter",
}

// concurrentLibraries are found in source that uses a library whose goroutines can call our code.
var concurrentLibraries = []string{"Parallel(", `"net/http`, `/kgo"`, `"go.etcd.io/`}

// variantUses are found in a test file that does more in "make test-release" than in CI.
var variantUses = []string{"//go:build interop && release", "EveryVariant(", "real.Recorded("}

func containsAny(source string, texts []string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(source, text) })
}

// selectPackages returns the packages that have tests in a tier: those that match the patterns, or else all.
func selectPackages(t tier, patterns []string) (selected []testPackage, err error) {
	all, err := goList(t, "./...")
	if err != nil {
		return nil, err
	}
	candidates := all
	if len(patterns) > 0 {
		if candidates, err = goList(t, patterns...); err != nil {
			return nil, err
		}
	}
	sources := sources{packages: map[string]listed{}, concurrent: map[string]bool{}}
	for _, l := range all {
		sources.packages[l.ImportPath] = l
	}
	for _, l := range candidates {
		hasTests := len(l.TestGoFiles)+len(l.XTestGoFiles) > 0
		if l.Dir == "" || !hasTests && len(l.GoFiles)+len(l.IgnoredGoFiles) == 0 {
			return nil, fmt.Errorf("no package %s; name one as ./internal/replica", l.ImportPath)
		}
		path := strings.TrimPrefix(l.ImportPath, module)
		if !hasTests && t == goOnly && len(candidates) == 1 {
			return nil, fmt.Errorf("%s has no tests that need only Go; try make %s PKG=./%[1]s", path, interop)
		}
		if hasTests && (len(patterns) > 0 || !slices.Contains(inNoTier, path)) {
			selected = append(selected, sources.inspect(path, l))
		}
	}
	return selected, sources.err
}

func goList(t tier, patterns ...string) (packages []listed, err error) {
	const fields = "ImportPath,Dir,GoFiles,TestGoFiles,XTestGoFiles,IgnoredGoFiles,Imports,TestImports,XTestImports"
	// With -e, a package that does not build fails in go test, and the others still run.
	cmd := exec.Command("go", append([]string{"list", t.tags(), "-e", "-json=" + fields}, patterns...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	for d := json.NewDecoder(bytes.NewReader(out)); err == nil && d.More(); {
		var l listed
		err = d.Decode(&l)
		packages = append(packages, l)
	}
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	return packages, nil
}

// sources reads the module's files.
type sources struct {
	packages   map[string]listed
	concurrent map[string]bool // the results of startsGoroutines
	err        error           // of any read
}

func (s *sources) inspect(path string, l listed) testPackage {
	imports := slices.Concat([]string{l.ImportPath}, l.TestImports, l.XTestImports)
	p := testPackage{
		path:              path,
		concurrent:        containsAny(s.read(l.Dir, l.GoFiles), goroutineStarts),
		importsConcurrent: slices.ContainsFunc(imports, s.startsGoroutines),
	}

	for _, file := range slices.Concat(l.TestGoFiles, l.XTestGoFiles) {
		text := s.read(l.Dir, []string{file})
		tagged := strings.HasPrefix(text, "//go:build interop")
		p.tagged = p.tagged || tagged
		p.hasVariants = p.hasVariants || containsAny(text, variantUses)
		p.concurrent = p.concurrent || containsAny(text, goroutineStarts)
		p.importsConcurrent = p.importsConcurrent || containsAny(text, concurrentLibraries)
		if err := p.readDirectives(text); err != nil {
			s.err = fmt.Errorf("%s/%s: %w", path, file, err)
		}
		for _, m := range testFunction.FindAllStringSubmatch(text, -1) {
			p.tests = append(p.tests, m[1])
			if tagged {
				p.taggedTests = append(p.taggedTests, m[1])
			}
		}
	}
	return p
}

func (s *sources) startsGoroutines(importPath string) bool {
	result, known := s.concurrent[importPath]
	if l, ours := s.packages[importPath]; ours && !known {
		s.concurrent[importPath] = false // ends an import cycle, which go test reports
		source := s.read(l.Dir, l.GoFiles)
		result = containsAny(source, goroutineStarts) || containsAny(source, concurrentLibraries) ||
			slices.ContainsFunc(l.Imports, s.startsGoroutines)
		s.concurrent[importPath] = result
	}
	return result
}

func (s *sources) read(dir string, files []string) string {
	var text strings.Builder
	for _, name := range files {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			s.err = err
		}
		text.Write(data)
	}
	return text.String()
}
