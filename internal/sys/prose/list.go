package prose

import (
	"fmt"
	"strings"
)

// MostNamed is how many items Some names.
const MostNamed = 10

// Some is First with the usual bound for a list within a sentence.
func Some[T any](items []T) string { return First(items, MostNamed) }

// First names the beginning of a list and counts the rest, as in "a, b and 3 more".
func First[T any](items []T, most int) string {
	names := make([]string, min(len(items), most))
	for i := range names {
		names[i] = fmt.Sprint(items[i])
	}
	return AndMore(strings.Join(names, ", "), len(items)-most)
}

// AndMore adds to the named items of a list how many were left out, if any.
func AndMore(named string, more int) string {
	if more <= 0 {
		return named
	}
	return fmt.Sprintf("%s and %d more", named, more)
}

// Join is First for items that need a stronger separator than a comma, such as "; " or a line break.
// The count of the rest is then an item of its own, as in "a; b; and 3 more".
func Join(items []string, most int, separator string) string {
	if len(items) <= most {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(items[:most], separator), separator, len(items)-most)
}
