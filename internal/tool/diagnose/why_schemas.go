package diagnose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/operation/clients"
	"barnabas/internal/operation/configs"
	"barnabas/internal/security/acl"
	table "barnabas/internal/service/clients"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// whyMisfits names the clients whose records have lately failed, waited for or skipped a topic's schema validation,
// since librdkafka does not show the broker's reason. People change to reject once it names nobody, so it also
// says what it may have missed. For a topic that does not validate, it returns nothing.
func whyMisfits(ctx context.Context, k *kgo.Client, topic string) (sentences []string) {
	// The list of clients needs no right on the topic's configs.
	validates, isKnown := validatesSchemas(ctx, k, topic)
	if isKnown && !validates {
		return nil
	}

	listing, err := clients.List(ctx, k, table.Selection{Failing: true}, cli.WhyTimeout)
	for _, client := range listing.Clients {
		sentences = append(sentences, misfitsOf(client, topic)...)
	}
	if !validates {
		return sentences
	}

	switch {
	case errors.Is(err, clients.ErrDenied):
		return []string{"The topic validates schemas. " + cli.ErrorText(err)}
	case err != nil:
		return []string{"The clients that fail the topic's schema validation could not be listed: " + cli.ErrorText(err)}
	}
	for _, m := range listing.Missing {
		sentences = append(sentences, fmt.Sprintf("The clients of broker %d are missing here: %s.", m.Broker, m.Reason))
	}
	return sentences
}

// misfitsOf describes one client's failures at the topic's validation, or says that later ones may have replaced them.
func misfitsOf(client clients.Client, topic string) (sentences []string) {
	hasMetValidation := client.MisfitRecords > 0
	for _, f := range client.Failures {
		if f.Kind != table.Misfit && f.Kind != table.Deferred && f.Kind != table.Skipped {
			continue
		}
		hasMetValidation = true
		if f.Resource == topic {
			sentences = append(sentences, fmt.Sprintf("%s %s.", client.Name(), clients.Describe(f)))
		}
	}

	if len(sentences) == 0 && hasMetValidation && len(client.Failures) >= table.MaxFailures {
		const format = "%s has failed on many topics, perhaps on this one too: a broker keeps only a client's last %d failures."
		return []string{fmt.Sprintf(format, client.Name(), table.MaxFailures)}
	}
	return sentences
}

// validatesSchemas reads the topic's configs, unless they are hidden from the user. The broker would log that denial.
func validatesSchemas(ctx context.Context, k *kgo.Client, topic string) (validates, isKnown bool) {
	ctx, cancel := context.WithTimeout(ctx, cli.WhyTimeout)
	defer cancel()

	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, IncludeTopicAuthorizedOperations: true}
	meta, err := request.RequestWith(ctx, k)
	if err != nil || len(meta.Topics) != 1 {
		return false, false
	}
	if t := meta.Topics[0]; t.ErrorCode != 0 || !acl.Operations(t.AuthorizedOperations).Has(acl.DescribeConfigs) {
		return false, false
	}

	entries, err := configs.Describe(ctx, k, configs.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: topic})
	return slices.ContainsFunc(entries, turnsValidationOn), err == nil
}

func turnsValidationOn(entry kmsg.DescribeConfigsResponseResourceConfig) bool {
	return entry.Value != nil && config.AsksForValidation(map[string]string{entry.Name: *entry.Value})
}
