package cli

import (
	"slices"
	"strings"
	"unicode"
)

// trailingWord is a word that directly follows an option, and that its user may have meant for that option.
type trailingWord struct {
	word   string
	option string
	value  string // that the option has taken, or ""
}

// unitWords are what people write after a number. Single letters are more likely names.
var unitWords = strings.Fields("ms millis millisecond sec second min minute hr hour day week month year " +
	"byte kb mb gb tb kib mib gib tib kilobyte megabyte gigabyte terabyte partition replica")

// rejectSplitValue returns a usage error if one of several names seems to be the rest of an option's value.
// "-c retention.ms=30 days" would otherwise set 30 ms, and create a topic "days".
func (a *Args) rejectSplitValue(names []string) error {
	if len(names) < 2 {
		return nil
	}

	for _, t := range a.trailing {
		i := slices.Index(names, t.word)
		if i < 0 || t.value == "" {
			continue
		}

		word := strings.ToLower(t.word)
		isUnit := slices.Contains(unitWords, word) || slices.Contains(unitWords, strings.TrimSuffix(word, "s"))
		endsNumber := isUnit && isNumber(t.value[len(t.value)-1:])
		pairAmongNames := i > 0 && strings.Contains(t.value, "=")
		if endsNumber || pairAmongNames || strings.HasSuffix(t.value, ",") {
			// The value may be a password, so the message leaves it out.
			return Terse("%q follows the value of --%s, and would count as another name. Nothing was changed. "+
				"Write a value without spaces, such as 30d, and put all names before the options.", withoutValue(t.word), t.option)
		}
	}
	return nil
}

// mistakesVersion reports whether --version is meant as an option of the action. Printing the version
// would then look like a success to a script.
func (c *Command) mistakesVersion(a *Args) bool {
	if c.isScript {
		return false
	}

	isVersion := func(t trailingWord) bool {
		return t.option == "version" && (t.word == "latest" || strings.IndexFunc(t.word, unicode.IsDigit) == 0)
	}
	_, hasVersions := c.Instead["--version"]
	return slices.ContainsFunc(a.trailing, isVersion) || hasVersions && len(a.Rest)+len(c.namedActions(a)) > 0
}

func (c *Command) versionError() error {
	const cause = "--version only prints the version of this program, and takes no value."
	if advice, ok := c.Instead["--version"]; ok {
		return Terse("%s %s", cause, advice)
	}
	return Usage(cause)
}
