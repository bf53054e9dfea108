package ui

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/topics"
	"barnabas/internal/operation/units"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type configRow struct {
	Name          string  `json:"name"`
	Value         *string `json:"value"`
	Source        string  `json:"source"`
	Sensitive     bool    `json:"sensitive"`
	ReadOnly      bool    `json:"readOnly"`
	Destructive   bool    `json:"destructive"`
	Documentation *string `json:"documentation"`
	Prerequisite  string  `json:"prerequisite"` // a command without which the cluster is known to reject any value
}

func configResource(kind, name string) (kmsg.ConfigResourceType, error) {
	if kind == "topic" {
		return kmsg.ConfigResourceTypeTopic, nil
	}
	if kind == "group" {
		return kmsg.ConfigResourceTypeGroupConfig, nil
	}
	if _, err := strconv.ParseUint(name, 10, 31); kind != "broker" || err != nil {
		return 0, invalid("Expected a topic, a group or a broker id.")
	}
	return kmsg.ConfigResourceTypeBroker, nil
}

// deletesRecords reports whether changing a config can make the brokers delete records.
func deletesRecords(key string) bool {
	return slices.ContainsFunc([]string{"retention.", "cleanup.policy", "compaction.lag", "unclean."}, func(part string) bool { return strings.Contains(key, part) })
}

func getConfigs(r *request) (any, error) {
	name := r.query.Get("name")
	kind, err := configResource(r.query.Get("kind"), name)
	if err != nil {
		return nil, err
	}
	described, err := configs.Describe(r.ctx, r.kafka, configs.Resource{Type: kind, Name: name})
	if err != nil && kind == kmsg.ConfigResourceTypeBroker {
		err = r.brokerError(name, err)
	}
	if err != nil {
		return nil, err
	}
	rows := []configRow{}
	slices.SortFunc(described, func(a, b kmsg.DescribeConfigsResponseResourceConfig) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Name, b.Name)) // overrides first
	})
	for _, c := range described {
		readOnly := c.ReadOnly || config.TeamDefinition(c.Name) != nil // a single broker rejects a team's keys
		rows = append(rows, configRow{c.Name, c.Value, c.Source.String(), c.IsSensitive, readOnly, deletesRecords(c.Name), c.Documentation, ""})
	}
	if kind == kmsg.ConfigResourceTypeTopic {
		rows = append(rows, r.unsetValidationConfigs(rows)...)
	}
	return rows, nil
}

// minISR is topics.MinISR, within the time for a detail, and without the topics that would be denied.
func (r *request) minISR(metadata ...topicMetadata) map[string]int {
	r, cancel := r.detail()
	defer cancel()
	return topics.MinISR(r.ctx, r.kafka, slices.DeleteFunc(slices.Clone(metadata), deniesConfigs))
}

// deniesConfigs reports whether a topic's configs are known to be denied. Brokers log and count each denial.
func deniesConfigs(t topicMetadata) bool {
	isReported := t.AuthorizedOperations > 0
	return isReported && !acl.Operations(t.AuthorizedOperations).Has(acl.DescribeConfigs)
}

// convertUnit turns a value such as 7d into the number that brokers take, as the commands do. The
// kind is "topic", "group" or "broker".
func convertUnit(kind, key, text string) (string, error) {
	if err := checkLengths(key, text); err != nil {
		return "", err
	}
	value, err := units.Convert(units.FindDefinition(kind+"s", key), strings.TrimSpace(text))
	if err != nil {
		return "", invalid("%s=%s %v.", key, text, err)
	}
	return value, nil
}

// unitsConfirmation is set once the person has confirmed a number that looks like a mistake.
type unitsConfirmation struct{ UnitsConfirmed bool }

// checkUnits asks about the values of which the commands warn, as they were typed. The page knows the question by its status.
func (c unitsConfirmation) checkUnits(typed map[string]string) error {
	warnings := topics.SuspectUnits(typed)
	if c.UnitsConfirmed || len(warnings) == 0 {
		return nil
	}
	return &problem{http.StatusPreconditionRequired, strings.Join(warnings, " "), "For another unit, write it out, as in 7d or 10GiB."}
}

type configChange struct {
	topicTarget
	unitsConfirmation
	Kind, Key string
	Value     *string // nil removes the override
	Override  *previewed[string]
}

// overrideSources are those of a config that is set on the resource itself.
var overrideSources = map[kmsg.ConfigResourceType]kmsg.ConfigSource{
	kmsg.ConfigResourceTypeTopic:       kmsg.ConfigSourceDynamicTopicConfig,
	kmsg.ConfigResourceTypeBroker:      kmsg.ConfigSourceDynamicBrokerConfig,
	kmsg.ConfigResourceTypeGroupConfig: kmsg.ConfigSourceGroupConfig,
}

// checkShownConfig fails if the topic or the override is no longer the one that the dialog has shown.
func (r *request) checkShownConfig(kind kmsg.ConfigResourceType, in configChange) error {
	if in.TopicID != "" {
		if _, err := r.shownTopic(in.topicTarget); err != nil {
			return err
		}
	}
	if in.Override == nil {
		return nil
	}

	values, err := configs.Read(r.ctx, r.kafka, configs.Resource{Type: kind, Name: in.Name})
	if err != nil {
		return unsent(err)
	}
	var current *string
	if value := values[in.Key]; value.Source == overrideSources[kind] {
		current = &value.Text
	}
	if in.Override.differsFrom(current) {
		return changedSincePreview("%s has changed", in.Key)
	}
	return nil
}

func alterConfig(r *request, in configChange) (string, error) {
	kind, err := configResource(in.Kind, in.Name)
	if err == nil && deletesRecords(in.Key) {
		err = in.confirmed()
	}
	if err != nil {
		return "", err
	}
	if err := r.checkShownConfig(kind, in); err != nil {
		return "", err
	}

	change := configs.Change{Remove: []string{in.Key}}
	if in.Value != nil {
		value, err := convertUnit(in.Kind, in.Key, *in.Value)
		if err := cmp.Or(err, in.checkUnits(map[string]string{in.Key: strings.TrimSpace(*in.Value)})); err != nil {
			return "", err
		}
		change = configs.Change{Set: map[string]string{in.Key: value}}
	}
	err = configs.Alter(r.ctx, r.kafka, configs.Resource{Type: kind, Name: in.Name}, change, false)
	if err != nil && kind == kmsg.ConfigResourceTypeBroker {
		err = r.brokerError(in.Name, err)
	}

	message := "Updated " + in.Key + "."
	if err == nil && kind == kmsg.ConfigResourceTypeTopic {
		message += r.schemaWarnings(in.Name, topics.ConfigChange{Set: change.Set, Remove: change.Remove})
	}
	return message, err
}
