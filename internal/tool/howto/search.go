package howto

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
)

// The weight of a match, by where the task has the word.
const (
	inWords   = 100 // less the word's position, since the most specific ones come first
	inPhrase  = 50
	inPart    = 30 // of a word with hyphens
	inCommand = 25
	asPrefix  = 20

	// sameForm puts "consumers" with the task that has that word before one that has "consume".
	sameForm = 10
)

// minPrefix is the length from which a word matches those that begin with it, as "cert" does.
const minPrefix = 4

// Search returns at most limit tasks that match some words, with the best first.
func Search(limit int, words ...string) []Task { return SearchAbout(limit, "", words...) }

// SearchAbout is Search for the words that follow a command's name. That name only orders the matches.
func SearchAbout(limit int, command string, words ...string) []Task {
	type match struct {
		Task
		score int
	}
	var matches []match
	terms := termsOf(words)
	for _, task := range Tasks {
		score := 0
		for _, term := range terms {
			score += task.weigh(term)
		}
		if score > 0 && command != "" {
			score += task.weigh(withoutPunctuation(command)) / 2
		}
		if score > 0 {
			matches = append(matches, match{task, score})
		}
	}
	slices.SortStableFunc(matches, func(a, b match) int { return cmp.Compare(b.score, a.score) })

	// Beside a good match, a far weaker one is only noise.
	var best []Task
	for _, m := range matches[:min(len(matches), limit)] {
		if 4*m.score >= matches[0].score {
			best = append(best, m.Task)
		}
	}
	return best
}

// Unknown returns the words that no task has, alone or joined with a neighbor. A task that Search
// finds for such a word only resembles it, as "redistribute" does "redis".
func Unknown(words ...string) (unknown []string) {
	isKnown := func(term string) bool {
		return slices.ContainsFunc(Tasks, func(t Task) bool { return t.weigh(term) > asPrefix })
	}
	for i, word := range words {
		terms := termsOf([]string{word})
		if len(terms) == 0 { // a filler
			continue
		}
		if i > 0 {
			terms = append(terms, withoutPunctuation(words[i-1]+word))
		}
		if i+1 < len(words) {
			terms = append(terms, withoutPunctuation(word+words[i+1]))
		}
		if !slices.ContainsFunc(terms, isKnown) {
			unknown = append(unknown, word)
		}
	}
	return unknown
}

// Resembling returns the words of the tasks that begin as some do, as "kubernetes" does for "kube".
func Resembling(limit int, words ...string) (found []string) {
	terms := termsOf(words)
	for _, task := range Tasks {
		for _, own := range split(task.Words + " " + task.Phrase) {
			resembles := func(term string) bool { return Task{Words: own}.weigh(term) > 0 }
			if len(found) < limit && !slices.Contains(found, own) && slices.ContainsFunc(terms, resembles) {
				found = append(found, own)
			}
		}
	}
	return found
}

// Lists reports whether a word, in the singular or plural, is among the task's Words.
func (t Task) Lists(word string) bool {
	singular := func(word string) string { return strings.TrimSuffix(withoutPunctuation(word), "s") }
	return slices.ContainsFunc(strings.Fields(t.Words), func(own string) bool { return singular(own) == singular(word) })
}

// IsWord reports whether any task lists a word. Such a word is no misspelling of a name that it
// resembles: "http" does not mean "help".
func IsWord(word string) bool {
	return slices.ContainsFunc(Tasks, func(t Task) bool { return t.Lists(word) })
}

// weigh returns the weight of the task's best match for a term, or 0.
func (t Task) weigh(term string) (best int) {
	wanted := stem(term)
	compare := func(word string, weight int) {
		switch own := stem(word); {
		case word == term:
			best = max(best, weight+sameForm)
		case own == wanted:
			best = max(best, weight)
		case len(term) >= minPrefix && strings.HasPrefix(word, term), len(own) > minPrefix && strings.HasPrefix(term, own):
			best = max(best, min(weight, asPrefix))
		}
	}

	for i, word := range strings.Fields(t.Words) {
		compare(withoutPunctuation(word), inWords-i)
		for _, part := range split(word) {
			compare(part, inPart)
		}
	}
	for _, word := range split(t.Phrase) {
		compare(word, inPhrase)
	}
	for word := range strings.FieldsSeq(t.Command) {
		if word == strings.ToLower(word) && word != "barnabas" { // a placeholder says nothing about the task
			compare(withoutPunctuation(word), inCommand)
		}
	}
	return best
}

// termsOf returns the parts of what a user has typed, and what they spell together. So "dead letter",
// "dead-letter" and "DeadLetter" all have the term "deadletter".
func termsOf(words []string) (terms []string) {
	var previous string
	for _, word := range words {
		parts := split(word)
		terms = append(terms, parts...)
		terms = append(terms, strings.Join(parts, ""))
		for _, part := range parts {
			terms = append(terms, previous+part)
			previous = part
		}
	}

	terms = slices.DeleteFunc(terms, func(term string) bool { return len(term) < 2 || slices.Contains(fillers, term) })
	slices.Sort(terms)
	return slices.Compact(terms)
}

// fillers are the words of a question that say nothing about its task.
var fillers = strings.Fields("an and are as at be by can do does for from how in into is it its me my of on or that the to what when which with")

// split returns the words of a text or of a name such as retention.ms or PurgeQueue, in lower case.
func split(text string) []string {
	var spaced strings.Builder
	var previous rune
	for _, r := range text {
		isPunctuation := !unicode.IsLetter(r) && !unicode.IsDigit(r)
		if isPunctuation || unicode.IsLower(previous) && unicode.IsUpper(r) {
			spaced.WriteByte(' ')
		}
		if !isPunctuation {
			spaced.WriteRune(unicode.ToLower(r))
		}
		previous = r
	}
	return strings.Fields(spaced.String())
}

func withoutPunctuation(word string) string { return strings.Join(split(word), "") }

// endings are in the order in which they can follow a stem, from the last: "rotat-ion-s".
var endings = [][]string{{"ies", "s"}, {"ment", "ing", "ied", "ed", "al"}, {"ion", "er"}, {"e", "y"}}

// minStem keeps short words apart, such as "user" and "us".
const minStem = 3

// stem removes the endings of English plurals, verbs and their nouns. The result need not be a word.
func stem(word string) string {
	for _, alternatives := range endings {
		for _, ending := range alternatives {
			if rest, found := strings.CutSuffix(word, ending); found && len(rest) >= minStem {
				word = rest
				break
			}
		}
	}

	// A consonant doubles before an ending, as in "lagging".
	if n := len(word); n > minStem && word[n-1] == word[n-2] {
		word = word[:n-1]
	}
	return word
}
