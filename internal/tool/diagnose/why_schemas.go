package diagnose

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"barnabas/internal/clientconn"
	"barnabas/internal/config"
	"barnabas/internal/operation/clients"
	"barnabas/internal/operation/configs"
	"barnabas/internal/security/acl"
	table "barnabas/internal/service/clients"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// whyMisfits names the clients whose records have lately failed, waited for or skipped a topic's schema validation,
// since librdkafka does not show the broker's reason. For another topic it returns nothing.
// unchecked is why it is unknown whether the topic validates.
func whyMisfits(ctx context.Context, k *kgo.Client, topic string) (sentences []string, unchecked error) {
	if validates, err := validatesSchemas(ctx, k, topic); !validates {
		return nil, err
	}

	listing, err := clients.List(ctx, k, table.Selection{Failing: true}, cli.WhyTimeout)
	if errors.Is(err, clients.ErrDenied) {
		return []string{"The topic validates schemas. " + cli.ErrorText(err)}, nil
	} else if err != nil {
		return []string{"The clients that fail the topic's schema validation could not be listed: " + cli.ErrorText(err)}, nil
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
	return append(sentences, doubts...), nil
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
func validatesSchemas(ctx context.Context, k *kgo.Client, topic string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.WhyTimeout)
	defer cancel()

	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, IncludeTopicAuthorizedOperations: true}
	broker, response, err := clientconn.FindResponder(ctx, k, request)
	if err != nil {
		return false, err
	}

	for _, t := range response.(*kmsg.MetadataResponse).Topics {
		switch {
		case t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
			return false, nil
		case t.ErrorCode != 0:
			return false, kerr.ErrorForCode(t.ErrorCode)
		case t.AuthorizedOperations == math.MinInt32: // brokers that report no rights run Kafka, which does not validate
			return false, nil
		case !acl.Operations(t.AuthorizedOperations).Has(acl.DescribeConfigs):
			return false, errors.New("that needs DescribeConfigs on the topic")
		}
	}

	entries, err := configs.Describe(ctx, broker, configs.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: topic})
	return slices.ContainsFunc(entries, turnsValidationOn), err
}

func turnsValidationOn(entry kmsg.DescribeConfigsResponseResourceConfig) bool {
	return entry.Value != nil && config.AsksForValidation(map[string]string{entry.Name: *entry.Value})
}
