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
	// concurrent is false if neither its tests nor anything of ours that they import can
	// start a goroutine. The race detector could then only slow them.
	concurrent bool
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
// to the second tier. Unlike a build tag, that does not make the package's tests compile again.
func (p *testPackage) readDirectives(source string) error {
	for _, m := range tierDirective.FindAllStringSubmatch(source, -1) {
		name, reason, test := m[1], m[2], m[3]
		if name != "interop" || reason == "" || test == "" {
			return fmt.Errorf("//tier:%s%s: write //tier:interop and a reason, above a test function", name, reason)
		}
		p.long = append(p.long, test)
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

// goroutineStarts are found in formatted source that starts a goroutine, or that imports
// a library whose goroutines call our code.
var goroutineStarts = []string{
	"\tgo ", "{ go ", "; go ", ".Go(", "AfterFunc(", "Parallel(", "AddCleanup(", "SetFinalizer(",
	`"net/http`, `/kgo"`, `"go.etcd.io/`,
}

func startsGoroutine(source string) bool {
	return slices.ContainsFunc(goroutineStarts, func(text string) bool { return strings.Contains(source, text) })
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
	p := testPackage{path: path, concurrent: slices.ContainsFunc(imports, s.startsGoroutines)}
	for _, file := range slices.Concat(l.TestGoFiles, l.XTestGoFiles) {
		text := s.read(l.Dir, []string{file})
		tagged := strings.HasPrefix(text, "//go:build interop")
		p.tagged = p.tagged || tagged
		p.concurrent = p.concurrent || startsGoroutine(text)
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
		result = startsGoroutine(s.read(l.Dir, l.GoFiles)) || slices.ContainsFunc(l.Imports, s.startsGoroutines)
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
