package diagnose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/operation/clients"
	"barnabas/internal/operation/configs"
	table "barnabas/internal/service/clients"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// whyMisfits names the clients whose records have lately failed or waited for a topic's schema validation, since
// librdkafka does not show the broker's reason. For another topic, or a user who may not read its configs,
// it returns nothing.
func whyMisfits(ctx context.Context, k *kgo.Client, topic string) (sentences []string) {
	describing, cancel := context.WithTimeout(ctx, cli.WhyTimeout)
	defer cancel()
	entries, _ := configs.Describe(describing, k, configs.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: topic})
	if !slices.ContainsFunc(entries, turnsValidationOn) {
		return nil
	}

	listing, err := clients.List(ctx, k, table.Selection{Failing: true}, cli.WhyTimeout)
	if errors.Is(err, clients.ErrDenied) {
		return []string{"The topic validates schemas. " + cli.ErrorText(err)}
	} else if err != nil {
		return []string{"The clients that fail the topic's schema validation could not be listed: " + cli.ErrorText(err)}
	}

	for _, client := range listing.Clients {
		for _, f := range client.Failures {
			if (f.Kind == table.Misfit || f.Kind == table.Deferred) && f.Resource == topic {
				sentences = append(sentences, fmt.Sprintf("%s %s.", client.Name(), clients.Describe(f)))
			}
		}
	}
	return sentences
}

func turnsValidationOn(entry kmsg.DescribeConfigsResponseResourceConfig) bool {
	return entry.Value != nil && config.AsksForValidation(map[string]string{entry.Name: *entry.Value})
}
