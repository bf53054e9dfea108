package howto

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// finds reports whether the help for some words shows a text.
func finds(words, text string) bool {
	return strings.Contains(Format(Search(MostInHelp, strings.Fields(words)...)), text)
}

func TestEachWordOfATaskFindsItInEveryForm(t *testing.T) {
	for _, task := range Tasks {
		for word := range strings.FieldsSeq(task.Words) {
			forms := []string{word, strings.ReplaceAll(word, "-", "")}
			if len(word) > minStem && !strings.HasSuffix(word, "s") {
				forms = append(forms, word+"s")
			}

			for _, form := range slices.Compact(forms) {
				if !finds(form, task.Phrase) {
					t.Errorf("%q finds\n%swant %q among them", form, Format(Search(MostInHelp, form)), task.Phrase)
				}
			}
		}
	}
}

func TestTheFormsOfAWordHaveOneStem(t *testing.T) {
	for _, forms := range []string{
		"retry retries retried retrying", "lag lags lagging lagged", "purge purges purging purged", "rotate rotation rotating",
		"queue queues queued", "access accesses accessing", "publish publishes publisher publishing", "remove removal",
		"replace replacement", "copy copies copying", "compress compression compressed", "skip skipping", "order ordering",
	} {
		words := strings.Fields(forms)
		for _, word := range words {
			if got, want := stem(word), stem(words[0]); got != want {
				t.Errorf("stem of %s = %q, want %q", word, got, want)
			}
		}
	}
}

func TestTheBestMatchComesFirst(t *testing.T) {
	for words, want := range map[string]string{
		"webhooks":                "rest-proxy",
		"PurgeQueue":              "topics empty",
		"VisibilityTimeout":       "--lock-duration",
		"x-message-ttl":           "retention.ms",
		"retention.ms":            "retention.ms",
		"list_queues":             "share-groups describe",
		"dead letter":             "dlq.GROUP",
		"drain":                   "without downtime",
		"DLQ":                     "dlq.GROUP",
		"redriving":               "share-groups replay",
		"certs":                   "--renew",
		"how do I delete a topic": "topics delete",
		"add partitions":          "topics alter TOPIC -p",
		"logdirs":                 "topics list -l --sort size",
	} {
		if got := Format(Search(1, strings.Fields(words)...)); !strings.Contains(got, want) {
			t.Errorf("first match of %q = %q, want %q", words, got, want)
		}
	}
}

func TestWhatIsNoWordFindsNothing(t *testing.T) {
	for _, word := range []string{"", "-", "a", "the", "xyzzy", "\xff", "strat", "barnabas"} {
		if got := Search(MostInHelp, word); len(got) > 0 {
			t.Errorf("matches of %q = %s, want none", word, Format(got))
		}
	}
}

func TestEachTaskIsDefinedInFull(t *testing.T) {
	word := regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)
	for _, task := range Tasks {
		if task.Page == "" && (task.Command == "" || task.InManual) {
			t.Errorf("%q has no page, want one for a task that has no command or is in the manual's list", task.Phrase)
		}

		// A longer list would rank its last words below those of a phrase.
		words := strings.Fields(task.Words)
		if len(words) == 0 || len(words) >= inWords-inPhrase || slices.ContainsFunc(words, func(w string) bool { return !word.MatchString(w) }) {
			t.Errorf("words of %q = %q, want 1 to %d in lower case", task.Phrase, words, inWords-inPhrase-1)
		}
	}
}
