// Package manual reads the pages of the manual for the tests that run their examples.
// A page is named by its path from the repository's root, three levels above a test's directory.
package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var shellBlock = regexp.MustCompile("(?sm)^ *```sh\n(.*?)^ *```$")

func read(t testing.TB, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../..", page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Opening returns the text of a page before its first section.
func Opening(t testing.TB, page string) string {
	t.Helper()
	opening, _, _ := strings.Cut(read(t, page), "\n## ")
	return opening
}

// Arguments returns what follows a program on each line of a page's ```sh blocks that begins with it.
// Comments and redirections of the output are left out. There is at least one such line.
func Arguments(t testing.TB, page, program string) []string {
	t.Helper()
	var found []string
	for _, block := range shellBlock.FindAllStringSubmatch(read(t, page), -1) {
		for line := range strings.Lines(block[1]) {
			line, _, _ = strings.Cut(line, " # ")
			line, _, _ = strings.Cut(line, " > ")
			if arguments, ok := strings.CutPrefix(strings.TrimSpace(line), program+" "); ok {
				found = append(found, arguments)
			}
		}
	}
	if len(found) == 0 {
		t.Fatalf("no command of %s begins with %q", page, program)
	}
	return found
}

// Section returns the text below a second-level heading of a page.
func Section(t testing.TB, page, heading string) string {
	t.Helper()
	_, rest, found := strings.Cut(read(t, page), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", page, heading)
	}

	section, _, _ := strings.Cut(rest, "\n## ")
	return section
}
