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

// What people write after a number, in the singular. The letters b and t are more likely names.
var (
	timeUnits = strings.Fields("ms milli millisecond s sec second m min minute h hr hour d day w week month year")
	sizeUnits = strings.Fields("byte k kb kib kilobyte m mb mib megabyte g gb gib gigabyte tb tib terabyte")
)

// rejectSplitValue returns a usage error if a name seems to be the rest of an option's value.
// "-c retention.ms=30 days" would otherwise set 30 ms, and create a topic "days".
func (c *Command) rejectSplitValue(a *Args, action *Action, names []string) error {
	creates := action.Several && action.Effect == Adds
	for _, t := range a.trailing {
		// An only name is what its user meant, unless a config may have left it over to be created.
		isMeant := len(names) == 1 && !(creates && strings.Contains(t.value, "="))
		example := c.joinedExample(t)
		if isMeant || example == "" || !slices.Contains(names, t.word) {
			continue
		}

		// The value may be a password, so the message leaves it out.
		word := withoutValue(t.word)
		return Terse("%q follows the value of --%s, and would count as a name. Nothing was changed. "+
			"Write a value without spaces, such as %s. If it is a name, put it before the options: %s %s ...",
			word, t.option, example, c.path(action), word)
	}
	return nil
}

// joinedExample returns a well-formed value of the kind that a word plausibly continues, or "" if it continues none.
func (c *Command) joinedExample(t trailingWord) string {
	if strings.HasSuffix(t.value, ",") {
		return "a,b"
	}

	property, number, isPair := strings.Cut(t.value, "=")
	if !isPair {
		number = t.value
	}
	option, _ := c.Option(t.option)
	word := strings.ToLower(t.word)
	isAmong := func(units []string) bool {
		return slices.Contains(units, word) || len(word) > 2 && slices.Contains(units, strings.TrimSuffix(word, "s"))
	}

	switch {
	case !isNumber(number):
		return ""
	case (option.Unit > 0 || strings.HasSuffix(property, ".ms")) && isAmong(timeUnits):
		return "30h or 30d"
	case strings.HasSuffix(property, ".bytes") && isAmong(sizeUnits):
		return "10GiB"
	}
	return ""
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
