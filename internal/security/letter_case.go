package security

import (
	"strings"
	"sync"
	"unicode"
)

// Kafka's mapping rules call String.toLowerCase and toUpperCase with Locale.ENGLISH. Unlike package strings,
// those may turn one character into several, and look at its neighbors. golang.org/x/text/cases finds the
// end of a word differently, and would add its table of languages to every start.

// javaUpper is Java's toUpperCase.
func javaUpper(name string) string {
	var upper strings.Builder
	for _, r := range name {
		if several, found := upperExpansions()[r]; found {
			upper.WriteString(several)
		} else {
			upper.WriteRune(unicode.ToUpper(r))
		}
	}
	return upper.String()
}

// javaLower is Java's toLowerCase.
func javaLower(name string) string {
	var lower strings.Builder
	runes := []rune(name)
	for i, r := range runes {
		switch {
		case r == 'İ':
			lower.WriteString("i\u0307") // with a combining dot
		case r == 'Σ' && wordHasCase(runes, i, -1) && !wordHasCase(runes, i, +1):
			lower.WriteRune('ς')
		default:
			lower.WriteRune(unicode.ToLower(r))
		}
	}
	return lower.String()
}

// wordHasCase reports whether the word of the letter at an index has a cased letter before it (step -1) or
// after it (step +1). For Java, a word is letters and digits, with single punctuation marks between two of a kind.
// Java also ends a word at a combining mark on punctuation, which no language has.
func wordHasCase(runes []rune, index, step int) bool {
	// Marks and format characters neither end a word nor count as neighbors.
	next := func(i int) (int, rune) {
		for i += step; i >= 0 && i < len(runes); i += step {
			if !unicode.In(runes[i], unicode.Mn, unicode.Me, unicode.Cf) {
				return i, runes[i]
			}
		}
		return i, ' '
	}

	for previous := runes[index]; ; {
		var r rune
		index, r = next(index)
		_, following := next(index)
		switch {
		case unicode.In(r, unicode.Lu, unicode.Ll, unicode.Lt):
			return true
		case isWordLetter(r), unicode.IsNumber(r):
		case isWordLetter(previous) && isWordLetter(following) && joinsLetters(r):
		case unicode.IsNumber(previous) && unicode.IsNumber(following) && strings.ContainsRune(`"',.`, r):
		default:
			return false
		}
		previous = r
	}
}

// isWordLetter excludes the scripts that form words of their own.
func isWordLetter(r rune) bool {
	return unicode.In(r, unicode.L, unicode.Mc) && !unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana)
}

func joinsLetters(r rune) bool {
	return unicode.In(r, unicode.Pd, unicode.Pc) || strings.ContainsRune(`"'.`, r)
}

// upperExpansions has the characters whose upper case is longer, from Unicode's SpecialCasing.txt.
var upperExpansions = sync.OnceValue(func() map[rune]string {
	return map[rune]string{
		'\u00df': "SS", '\u0149': "\u02bcN", '\u01f0': "J\u030c", '\u0390': "\u0399\u0308\u0301",
		'\u03b0': "\u03a5\u0308\u0301", '\u0587': "\u0535\u0552", '\u1e96': "H\u0331", '\u1e97': "T\u0308",
		'\u1e98': "W\u030a", '\u1e99': "Y\u030a", '\u1e9a': "A\u02be", '\u1f50': "\u03a5\u0313",
		'\u1f52': "\u03a5\u0313\u0300", '\u1f54': "\u03a5\u0313\u0301", '\u1f56': "\u03a5\u0313\u0342", '\u1f80': "\u1f08\u0399",
		'\u1f81': "\u1f09\u0399", '\u1f82': "\u1f0a\u0399", '\u1f83': "\u1f0b\u0399", '\u1f84': "\u1f0c\u0399",
		'\u1f85': "\u1f0d\u0399", '\u1f86': "\u1f0e\u0399", '\u1f87': "\u1f0f\u0399", '\u1f88': "\u1f08\u0399",
		'\u1f89': "\u1f09\u0399", '\u1f8a': "\u1f0a\u0399", '\u1f8b': "\u1f0b\u0399", '\u1f8c': "\u1f0c\u0399",
		'\u1f8d': "\u1f0d\u0399", '\u1f8e': "\u1f0e\u0399", '\u1f8f': "\u1f0f\u0399", '\u1f90': "\u1f28\u0399",
		'\u1f91': "\u1f29\u0399", '\u1f92': "\u1f2a\u0399", '\u1f93': "\u1f2b\u0399", '\u1f94': "\u1f2c\u0399",
		'\u1f95': "\u1f2d\u0399", '\u1f96': "\u1f2e\u0399", '\u1f97': "\u1f2f\u0399", '\u1f98': "\u1f28\u0399",
		'\u1f99': "\u1f29\u0399", '\u1f9a': "\u1f2a\u0399", '\u1f9b': "\u1f2b\u0399", '\u1f9c': "\u1f2c\u0399",
		'\u1f9d': "\u1f2d\u0399", '\u1f9e': "\u1f2e\u0399", '\u1f9f': "\u1f2f\u0399", '\u1fa0': "\u1f68\u0399",
		'\u1fa1': "\u1f69\u0399", '\u1fa2': "\u1f6a\u0399", '\u1fa3': "\u1f6b\u0399", '\u1fa4': "\u1f6c\u0399",
		'\u1fa5': "\u1f6d\u0399", '\u1fa6': "\u1f6e\u0399", '\u1fa7': "\u1f6f\u0399", '\u1fa8': "\u1f68\u0399",
		'\u1fa9': "\u1f69\u0399", '\u1faa': "\u1f6a\u0399", '\u1fab': "\u1f6b\u0399", '\u1fac': "\u1f6c\u0399",
		'\u1fad': "\u1f6d\u0399", '\u1fae': "\u1f6e\u0399", '\u1faf': "\u1f6f\u0399", '\u1fb2': "\u1fba\u0399",
		'\u1fb3': "\u0391\u0399", '\u1fb4': "\u0386\u0399", '\u1fb6': "\u0391\u0342", '\u1fb7': "\u0391\u0342\u0399",
		'\u1fbc': "\u0391\u0399", '\u1fc2': "\u1fca\u0399", '\u1fc3': "\u0397\u0399", '\u1fc4': "\u0389\u0399",
		'\u1fc6': "\u0397\u0342", '\u1fc7': "\u0397\u0342\u0399", '\u1fcc': "\u0397\u0399", '\u1fd2': "\u0399\u0308\u0300",
		'\u1fd3': "\u0399\u0308\u0301", '\u1fd6': "\u0399\u0342", '\u1fd7': "\u0399\u0308\u0342", '\u1fe2': "\u03a5\u0308\u0300",
		'\u1fe3': "\u03a5\u0308\u0301", '\u1fe4': "\u03a1\u0313", '\u1fe6': "\u03a5\u0342", '\u1fe7': "\u03a5\u0308\u0342",
		'\u1ff2': "\u1ffa\u0399", '\u1ff3': "\u03a9\u0399", '\u1ff4': "\u038f\u0399", '\u1ff6': "\u03a9\u0342",
		'\u1ff7': "\u03a9\u0342\u0399", '\u1ffc': "\u03a9\u0399", '\ufb00': "FF", '\ufb01': "FI",
		'\ufb02': "FL", '\ufb03': "FFI", '\ufb04': "FFL", '\ufb05': "ST",
		'\ufb06': "ST", '\ufb13': "\u0544\u0546", '\ufb14': "\u0544\u0535", '\ufb15': "\u0544\u053b",
		'\ufb16': "\u054e\u0546", '\ufb17': "\u0544\u053d",
	}
})
