package cli

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// RejectMistypedOptions returns a usage error if some words that the command would ignore spell one
// of its options, but for dashes or spaces. Editors and chat programs turn "--dry-run" into
// "—dry-run", and the command would then make the very change that its user wanted to preview.
// An action that only reads, and Kafka's scripts, accept such words.
func (c *Call) RejectMistypedOptions(words []string) error {
	if c.Script || c.Command.onlyReads(c.Args) {
		return nil
	}

	// A quoted word may hold an option with its value, and a space may have split a name.
	parts := strings.Fields(strings.Join(words, " "))
	for i := range parts {
		if name := c.Command.optionSpelledBy(parts[i:]); name != "" {
			return Terse("An argument looks like --%s, but has other dashes or spaces. Nothing was changed. "+
				"Type the option again, or remove the argument.", name)
		}
	}
	return nil
}

// rejectPastedOptions is RejectMistypedOptions for words that may be names. A topic may be called
// "dry-run", so only a word that LooksPasted counts.
func (c *Call) rejectPastedOptions(words []string) error {
	return c.RejectMistypedOptions(slices.DeleteFunc(slices.Clone(words), func(word string) bool { return !LooksPasted(word) }))
}

// LooksPasted reports whether a word begins with a space or a typographic dash.
func LooksPasted(word string) bool {
	first, _ := utf8.DecodeRuneInString(word)
	return first != '-' && isDashOrSpace(first)
}

// optionSpelledBy returns the option with the longest name that the first few parts spell, or "".
func (c *Command) optionSpelledBy(parts []string) (found string) {
	const mostParts = 8
	var spelled strings.Builder
	for _, part := range parts[:min(len(parts), mostParts)] {
		name, _, hasValue := strings.Cut(part, "=")
		spelled.WriteString(withoutDashes(name))
		for _, o := range slices.Concat(c.Options, CommonOptions) {
			// Without a dash, a letter is more likely a surplus name.
			isAlias := LooksPasted(parts[0]) && slices.Contains(o.Aliases, spelled.String())
			if spelled.String() == withoutDashes(o.Name) || spelled.String() == o.Short && spelled.String() != "" || isAlias {
				found = o.Name
			}
		}
		if hasValue {
			break
		}
	}
	return found
}

func withoutDashes(word string) string {
	return strings.Join(strings.FieldsFunc(word, isDashOrSpace), "")
}

// isDashOrSpace includes the minus sign, and invisible characters such as the soft hyphen.
func isDashOrSpace(r rune) bool {
	return unicode.In(r, unicode.Dash, unicode.White_Space, unicode.Cf)
}
