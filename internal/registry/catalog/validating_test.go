package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/schema"
	"barnabas/internal/security/acl"
)

// everywhere allows one operation on every topic but "hidden", and so Describe.
type everywhere acl.Operation

func (e everywhere) Allows(op acl.Operation, topic string) bool {
	return topic != "hidden" && topic != "" && (op == acl.Operation(e) || op == acl.Describe)
}

func (everywhere) Denied(acl.Operation, string) {}

// registerWithRules gives a registration the rules that it asks for, and returns the topics of those.
func registerWithRules(c *Catalog, access Access, stored TopicRules, subject string, s Submission) (q *Request, read []string, err error) {
	known := TopicRules{}
	for {
		q = &Request{Catalog: c, Access: access, TopicRules: known}
		_, err = q.Register(subject, s, Rendering{})
		unread, lacksRules := errors.AsType[UnreadTopics](err)
		if !lacksRules {
			return q, read, err
		}
		for _, topic := range unread {
			known[topic] = stored[topic]
		}
		read = append(read, unread...)
	}
}

func titled(title string) Submission {
	return Submission{Format: schema.JSON, Text: fmt.Sprintf(`{"title":%q}`, title)}
}

func TestAProducerCannotAddAVersionByWhichATopicRejectsRecords(t *testing.T) {
	rules := TopicRules{
		"orders":  {Value: config.TopicName},
		"counted": {Value: config.TopicName, WarnOnly: true},
		"mixed":   {Value: config.TopicRecordName},
		"any":     {Value: config.RecordName},
		"aliased": {Value: config.TopicName},
		"hidden":  {Key: config.TopicRecordName, Value: config.TopicName},
	}
	admin := sender{t: t, catalog: New()}
	for alias, target := range map[string]string{"aliased-value": "shared", "hidden-value": ":.x:lent", "short": "orders-value"} {
		admin.expect(target, func(q *Request) (any, error) { return q.SetConfig(alias, Config{"alias": marshal(target)}) })
	}

	for _, c := range []struct {
		subject string
		schema  Submission
		topic   string // that the denial names
	}{
		{"orders-value", titled("A"), "topic orders"},
		{":.staging:orders-value", titled("A"), "topic orders"},
		{"short", titled("A"), "topic orders"},
		{"shared", titled("A"), "topic aliased"},
		{":.staging:shared", titled("A"), "topic aliased"},
		{"lent", titled("A"), "a topic that you may not describe"},
		{"hidden-eu", titled("A"), "a topic that you may not describe"},
		{"mixed-shop.Paid", titled("shop.Paid"), "topic mixed"},
		{"mixed-value", titled("value"), "topic mixed"},
		{"mixed-eu-value", titled("eu-value"), "topic mixed"},
		{"mixed-key", protobuf(`message First {} message key {}`), "topic mixed"},
		{"mixed-key", titled("A"), ""},
		{"mixed-eu-value", titled("A"), ""},
		{"orders-key", titled("A"), ""},
		{"orders-eu-value", titled("A"), ""},
		{"counted-value", titled("A"), ""},
		{"any-value", titled("A"), ""},
		{"absent-value", titled("A"), ""},
	} {
		_, _, err := registerWithRules(admin.catalog, everywhere(acl.Write), rules, c.subject, c.schema)
		if isForbidden(err) != (c.topic != "") || err != nil && !strings.Contains(err.Error(), c.topic+" rejects records") {
			t.Errorf("a producer's new version %s of %s: error = %v, want a denial only for %q", c.schema.Text, c.subject, err, c.topic)
		}

		_, read, err := registerWithRules(admin.catalog, everywhere(acl.AlterConfigs), rules, c.subject, c.schema)
		if c.subject == "hidden-eu" {
			if !isForbidden(err) {
				t.Errorf("a deployer's new version of %s: error = %v, want a denial", c.subject, err)
			}
		} else if err != nil || len(read) > 0 {
			t.Errorf("a deployer's new version of %s: error = %v after reading %q, want none of either", c.subject, err, read)
		}
	}
}

func TestADenialThroughAnAliasNamesItAndBothRights(t *testing.T) {
	admin := sender{t: t, catalog: New()}
	admin.expect("lent", func(q *Request) (any, error) {
		return q.SetConfig("hidden-value", Config{"alias": marshal("lent-value")})
	})

	rules := TopicRules{"hidden": {Value: config.TopicName}}
	_, _, err := registerWithRules(admin.catalog, everywhere(acl.Write), rules, "lent-value", titled("A"))
	const want = "by an alias of subject 'lent-value', so a new version needs AlterConfigs on the topic lent, or on each topic that"
	if !isForbidden(err) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
		t.Errorf("error = %v, want a denial with %q and without the hidden topic", err, want)
	}
}

func TestANewAliasNeedsTheRightToConfigureItsTarget(t *testing.T) {
	admin := sender{t: t, catalog: New()}
	deployer := sender{t: t, catalog: admin.catalog, access: everywhere(acl.AlterConfigs)}
	aliasing := func(target string) func(*Request) (any, error) {
		return func(q *Request) (any, error) { return q.SetConfig("orders-value", Config{"alias": marshal(target)}) }
	}

	deployer.expect(`{"alias":"shared"}`, aliasing("shared"))
	deployer.expect("AlterConfigs on the topic hidden", aliasing("hidden-value"))
	deployer.expect("AlterConfigs on the topic hidden", aliasing(":.staging:hidden-value"))

	// An alias that an administrator has set can be repeated and removed.
	admin.expect(`{"alias":"hidden-value"}`, aliasing("hidden-value"))
	deployer.expect(`{"alias":"hidden-value"}`, aliasing("hidden-value"))
	deployer.expect(`{"alias":""}`, aliasing(""))
}

func TestAProducerFindsItsSchemaWithoutAReadOfTopics(t *testing.T) {
	c, rules := New(), TopicRules{"orders": {Value: config.TopicName}}
	q, _, err := registerWithRules(c, everywhere(acl.AlterConfigs), rules, "orders-value", titled("A"))
	if err != nil {
		t.Fatal(err)
	}
	apply(t, c, q.Records)

	if _, read, err := registerWithRules(c, everywhere(acl.Write), rules, "orders-value", titled("A")); err != nil || len(read) > 0 {
		t.Errorf("registering a schema again: error = %v after reading %q, want none of either", err, read)
	}
}

// besideRef returns a JSON Schema with keywords at its root, and others beside the $ref of a member.
func besideRef(atRoot, beside string) Submission {
	const format = `{%s"definitions":{"n":{"type":"number"}},"properties":{"a":{"$ref":"#/definitions/n",%s}}}`
	return Submission{Format: schema.JSON, Text: fmt.Sprintf(format, atRoot, beside)}
}

var checksPayloads = TopicRules{
	"orders": {Value: config.TopicName, Level: config.LevelPayload},
	"ids":    {Value: config.TopicName, Level: config.LevelID},
}

func TestAnAssertionBesideARefNeedsADraft(t *testing.T) {
	for _, c := range []struct {
		schema    Submission
		ambiguous bool
	}{
		{besideRef("", `"minimum":0`), true},
		{besideRef("", `"title":"A","required":["b"]`), true},
		{besideRef("", `"allOf":[{"minimum":0}]`), true},
		{besideRef(`"$schema":"https://example.com/own",`, `"minimum":0`), true},
		{besideRef(`"$schema":"http://json-schema.org/draft-07/schema#",`, `"minimum":0`), false},
		{besideRef(`"$schema":"https://json-schema.org/draft/2020-12/schema",`, `"minimum":0`), false},
		{besideRef("", `"description":"d","default":1,"format":"f","$defs":{},"definitions":{},"$id":"#a","x-own":1`), false},
		{besideRef(`"$defs":{"unused":{"$ref":"#","minimum":0}},`, `"title":"A"`), false},
	} {
		for _, subject := range []string{"orders-value", "ids-value", "other-value"} {
			_, _, err := registerWithRules(New(), nil, checksPayloads, subject, c.schema)
			want := c.ambiguous && subject == "orders-value"
			if (err != nil) != want || want && !strings.Contains(err.Error(), `Add "$schema"`) {
				t.Errorf("registration of %s in %s: error = %v, want advice to add $schema: %t", c.schema.Text, subject, err, want)
			}
		}

		warnings, err := (&Request{Catalog: New()}).Warnings("other-value", AllVersions, c.schema)
		if got := strings.Contains(strings.Join(warnings, ""), `Add "$schema"`); got != c.ambiguous || err != nil {
			t.Errorf("warnings for %s = %q (%v), want advice to add $schema: %t", c.schema.Text, warnings, err, c.ambiguous)
		}
	}
}

func TestAStoredAmbiguousSchemaCanBeRegisteredAgainAndImported(t *testing.T) {
	const subject = "orders-value"
	ambiguous := besideRef("", `"minimum":0`)
	admin := sender{t: t, catalog: New()}
	register := func(step string, s Submission) {
		q, _, err := registerWithRules(admin.catalog, nil, checksPayloads, subject, s)
		if err != nil {
			t.Fatalf("%s: error = %v, want none", step, err)
		}
		apply(t, admin.catalog, q.Records)
	}

	admin.catalog.modes[subject] = importMode
	imported := ambiguous
	imported.ID = new(7)
	register("an import", imported)
	delete(admin.catalog.modes, subject)

	register("a serializer's start", ambiguous)
	admin.expect("[1]", func(q *Request) (any, error) { return q.DeleteSubject(subject, false) })
	register("after a soft deletion", ambiguous)
}

func TestThePossibleTopicsOfASubject(t *testing.T) {
	got, want := PossibleTopics(":.a-b:orders-eu-shop/x-value"), []string{"orders", "orders-eu"}
	if !slices.Equal(got, want) {
		t.Errorf("possible topics = %q, want %q", got, want)
	}
}
