package configs

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/operation"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/topics"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// lookupTimeout bounds the requests behind a warning. Operators shorten retention when a disk is
// full, so partitions may be offline.
const lookupTimeout = 5 * time.Second

// findWarnings returns a sentence for each way in which a change deletes records or looks mistyped.
func (a alteration) findWarnings(c *cli.Call, k *kgo.Client) (warnings []string) {
	if c.Script {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Context, lookupTimeout)
	defer cancel()

	switch a.kind {
	case "topics":
		for _, key := range topics.Endangering(ctx, k, a.name, a.ConfigChange) {
			warnings = append(warnings, fmt.Sprintf("The new %s may delete records that topic %s has now.", key, a.name))
		}
	case "brokers":
		for _, key := range a.Tightened() {
			warnings = append(warnings, fmt.Sprintf("The new %s may delete records of every topic that does not override it.", key))
		}
	case "groups":
		// A group is often configured before its first use, so only a near miss is suspect.
		listed, incomplete := operation.ListGroups(ctx, k)
		if question := cli.DidYouMean(a.name, listed.Groups()); question != "" && incomplete == nil {
			warnings = append(warnings, fmt.Sprintf("group %q does not exist.%s", a.name, question))
		}
	}
	return warnings
}

// recordDeletion returns those of some alterations that may delete records.
func recordDeletion(plan []alteration) groups.RecordDeletion {
	deletion := groups.RecordDeletion{Configs: map[string]configs.Change{}}
	for _, a := range plan {
		switch {
		case len(a.Tightened()) == 0:
		case a.kind == "topics":
			deletion.Configs[a.name] = configs.Change{Set: a.Set, Remove: a.Remove}
		case a.kind == "brokers":
			deletion.Defaults = a.Set
		}
	}
	return deletion
}

// WarnOfUnread names the groups that a deletion may take unread records from. It asks no question.
func WarnOfUnread(c *cli.Call, k *kgo.Client, deletion groups.RecordDeletion) {
	if c.Script {
		return
	}
	losses, incomplete := groups.Unread(c.Context, k, deletion)
	for _, sentence := range groups.DescribeLosses(losses) {
		c.AddCaution("%s", sentence)
	}
	if incomplete != nil {
		c.Notef("Not all groups could be checked for unread records: %s", cli.ErrorText(incomplete))
	}
}

// Caution asks once for all warnings, if there are any.
func Caution(c *cli.Call, warnings []string) error {
	if len(warnings) == 0 {
		return nil
	}
	return c.Caution("%s", strings.Join(warnings, " "))
}

// SuggestTopicKeys names the topic config that each misspelled one is nearest to.
func SuggestTopicKeys(c *cli.Call, configs map[string]string) {
	names := config.TopicKeys(func(*config.Definition) bool { return true })
	for _, key := range cli.SortedKeys(configs) {
		question := cli.DidYouMean(key, names)
		longer := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.HasPrefix(name, key+".") })
		if question == "" && len(longer) > 0 && !slices.Contains(names, key) {
			question = " Did you mean " + cli.JoinOr(longer) + "?"
		}
		if question != "" {
			c.Warnf("%q is not a topic config.%s", key, question)
		}
	}
}

// secretValue matches everything from the value of a secret config to the end of the text.
var secretValue = regexp.MustCompile(`(?is)((?:password|jaas|scram|secret|\.key\b)[^=]*=).*`)

func withoutSecret(pair string) string { return secretValue.ReplaceAllString(pair, "$1[hidden]") }

// PreviewChanges prints the steps of a dry run, without secrets.
func PreviewChanges(c *cli.Call, subject string, add map[string]string, remove []string) {
	for _, key := range cli.SortedKeys(add) {
		value := add[key]
		if config.IsPassword(key) {
			value = "[hidden]"
		}
		c.Would("set %s for %s", withoutSecret(key+"="+value), subject)
	}
	for _, key := range remove {
		c.Would("remove %s from %s", key, subject)
	}
}
