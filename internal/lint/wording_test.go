package lint

import (
	"go/ast"
	"go/token"
	"path"
	"regexp"
	"strings"
	"testing"
)

// standardTerms maps paraphrases to the terms of Kafka and Go.
var standardTerms = []struct{ paraphrase, term string }{
	{`answer(s|ed|ing)?`, "response or respond"},
	{`folders?`, "directory"},
	{`refus(e|es|ed|ing|al|als)`, "reject"},
	{`anew`, "again or rebuilt"},
	{`mend(s|ed|ing)?`, "fix or repair"},
	{`under way`, "in flight or in progress"},
	{`tells? whether`, "reports whether"},
	{`lost power`, "power loss"},
	{`pledg(e|es|ed|ing)`, "fetch fence"},
	{`seat(s|ed)?`, "member or roster entry"},
	{`thrifty|kin|lie down`, "a name that says what it is"},
}

var (
	// quoted is text that cites a program's output, and TCP's own term.
	quoted       = regexp.MustCompile(`"[^"]*"|(?i:connection refused|refused connection)`)
	wordBoundary = regexp.MustCompile(`\p{Lu}\p{Ll}`)
)

// words returns text in lower case, with identifiers and file names split into words.
func words(text string) string {
	text = wordBoundary.ReplaceAllString(strings.ReplaceAll(text, "_", " "), " $0")
	return strings.ToLower(strings.Join(strings.Fields(quoted.ReplaceAllString(text, "")), " "))
}

// String literals are exempt, because many mirror Kafka's output.
func TestNamesAndCommentsUseStandardTerms(t *testing.T) {
	var alternatives []string
	for _, s := range standardTerms {
		alternatives = append(alternatives, s.paraphrase)
	}
	paraphrase := regexp.MustCompile(`\b(` + strings.Join(alternatives, "|") + `)\b`)
	set, sources := parse(t)
	seen := map[string]bool{}
	check := func(at token.Pos, text string) {
		if seen[text] {
			return
		}
		seen[text] = true
		found := paraphrase.FindString(words(text))
		for _, s := range standardTerms {
			if found != "" && regexp.MustCompile(`^(`+s.paraphrase+`)$`).MatchString(found) {
				t.Errorf("%s: %q; write %s", set.Position(at), found, s.term)
			}
		}
	}
	for _, s := range sources {
		check(s.file.Pos(), path.Base(s.path))
		for _, comment := range s.file.Comments {
			check(comment.Pos(), comment.Text())
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok {
				check(id.Pos(), id.Name)
			}
			return true
		})
	}
}
