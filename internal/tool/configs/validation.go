package configs

import (
	"context"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// listValidatingTopics names the topics whose stored configs take effect, if a change turns schema validation on.
// They may be from Confluent, and forgotten. The list is advice, so a failure is only a warning.
func listValidatingTopics(c *cli.Call, k *kgo.Client, e entity, change Change) {
	if c.Script || e.kind != "brokers" || !strings.EqualFold(change.set[config.SchemaValidationKey], "true") {
		return
	}

	names, err := validatingTopics(c, k)
	if len(names) > 0 {
		c.Notef("With schema validation on, the stored configs of these topics take effect, so they may reject records:")
		for _, name := range names {
			c.Notef("  %s", name)
		}
	}
	if err != nil {
		c.Warnf("the topics whose stored configs take effect could not all be listed: %s", cli.ErrorText(err))
	}
}

// validatingTopics returns the first error with the topics that it could read.
func validatingTopics(c *cli.Call, k *kgo.Client) (names []string, err error) {
	ctx, cancel := context.WithTimeout(c.Context, lookupTimeout)
	defer cancel()
	topics, err := kadm.NewClient(k).ListTopics(ctx)
	var list []entity
	for _, name := range topics.Names() {
		list = append(list, entity{kind: "topics", name: name, given: true})
	}

	// A broker that has validation off hides the value, as it does for any config that it does not know.
	mayValidate := func(entry kadm.Config) bool {
		isSwitch := entry.Key == config.ValidateKeysKey || entry.Key == config.ValidateValuesKey
		return isSwitch && (entry.Value == nil || *entry.Value == "true")
	}
	for e, result := range fetchConfigs(c, k, list) {
		if err == nil {
			err = result.err
		}
		if slices.ContainsFunc(result.configs, mayValidate) {
			names = append(names, e.name)
		}
	}
	return names, err
}
