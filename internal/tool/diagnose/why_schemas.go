package diagnose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/operation"
	"barnabas/internal/operation/clients"
	"barnabas/internal/operation/configs"
	"barnabas/internal/security/acl"
	table "barnabas/internal/service/clients"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// whyMisfits names the clients whose records have lately failed, waited for or skipped a topic's schema validation,
// since librdkafka does not show the broker's reason. For another topic, or a user who may not read its configs,
// it returns nothing.
func whyMisfits(ctx context.Context, k *kgo.Client, topic string) (sentences []string) {
	if !validatesSchemas(ctx, k, topic) {
		return nil
	}

	listing, err := clients.List(ctx, k, table.Selection{Failing: true}, cli.WhyTimeout)
	if errors.Is(err, clients.ErrDenied) {
		return []string{"The topic validates schemas. " + cli.ErrorText(err)}
	} else if err != nil {
		return []string{"The clients that fail the topic's schema validation could not be listed: " + cli.ErrorText(err)}
	}

	// People change to reject once nobody is named, so what may be missing is said too. It comes last,
	// because only the first sentences are printed.
	var doubts []string
	for _, m := range listing.Missing {
		doubts = append(doubts, fmt.Sprintf("The clients of broker %d are missing here: %s.", m.Broker, m.Reason))
	}

	for _, client := range listing.Clients {
		named := len(sentences)
		for _, f := range client.Failures {
			if isOfValidation(f) && f.Resource == topic {
				sentences = append(sentences, fmt.Sprintf("%s %s.", client.Name(), clients.Describe(f)))
			}
		}

		if len(sentences) == named && mayHaveLostFailures(client) {
			const format = "%s has failed on many topics, perhaps on this one too: a broker keeps only a client's last %d failures."
			doubts = append(doubts, fmt.Sprintf(format, client.Name(), table.MaxFailures))
		}
	}
	return append(sentences, doubts...)
}

func isOfValidation(f table.Failure) bool {
	return f.Kind == table.Misfit || f.Kind == table.Deferred || f.Kind == table.Skipped
}

// mayHaveLostFailures reports whether later failures of a client may have replaced one of validation.
func mayHaveLostFailures(client clients.Client) bool {
	hasMetValidation := client.MisfitRecords > 0 || slices.ContainsFunc(client.Failures, isOfValidation)
	return hasMetValidation && len(client.Failures) >= table.MaxFailures
}

// validatesSchemas does not ask for configs that are hidden from the user, because the broker would log that denial.
// It reports no error: configs cannot be read without ZooKeeper, and most topics have nothing to do with validation.
func validatesSchemas(ctx context.Context, k *kgo.Client, topic string) bool {
	ctx, cancel := context.WithTimeout(ctx, cli.WhyTimeout)
	defer cancel()

	broker, response, err := operation.FindResponder(ctx, k, func() kmsg.Request {
		return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, IncludeTopicAuthorizedOperations: true}
	})
	if err != nil {
		return false
	}

	// Brokers that report no rights run Kafka, which does not validate.
	showsConfigs := func(t kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode == 0 && acl.Operations(t.AuthorizedOperations).Has(acl.DescribeConfigs)
	}
	if !slices.ContainsFunc(response.(*kmsg.MetadataResponse).Topics, showsConfigs) {
		return false
	}

	entries, _ := configs.Describe(ctx, broker, configs.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: topic})
	return slices.ContainsFunc(entries, turnsValidationOn)
}

func turnsValidationOn(entry kmsg.DescribeConfigsResponseResourceConfig) bool {
	return entry.Value != nil && config.AsksForValidation(map[string]string{entry.Name: *entry.Value})
}
