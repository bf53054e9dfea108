package ui

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"

	"barnabas/barnabastest"
	"barnabas/internal/config"

	"github.com/twmb/franz-go/pkg/sr"
)

func TestATopicThatValidatesShowsThatAndGivesItsReason(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithSchemaRegistry(), barnabastest.WithProperty(config.SchemaValidationKey, "true"),
		barnabastest.WithTopic("plain", 1), barnabastest.WithTopic("hooks", 1),
		barnabastest.WithTopicConfig("hooks", config.ValidateValuesKey, "true"), barnabastest.WithTopicConfig("hooks", config.ValidationLevelKey, "json"))
	s, _ := serveCluster(t, c)
	registry, err := sr.NewClient(sr.URLs(c.SchemaRegistryURLs()...), sr.HTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}))
	must(t, err)
	_, err = registry.RegisterSchema(t.Context(), "hooks-value", sr.Schema{Type: sr.TypeJSON, Schema: `{"required":["amount"]}`}, -1, -1)
	must(t, err)

	want := validation{Values: true, Level: "json", Action: "reject"}
	if got := get[topicRow](t, s, "topic?name=hooks").Validation; got == nil || *got != want {
		t.Errorf("validation of hooks = %+v, want %+v", got, want)
	}
	if got := get[topicRow](t, s, "topic?name=plain").Validation; got != nil {
		t.Errorf("validation of plain = %+v, want none", got)
	}

	request := func(value string, raw bool) string {
		return fmt.Sprintf(`{"name":"hooks","value":%q,"rawValue":%t}`, base64.StdEncoding.EncodeToString([]byte(value)), raw)
	}
	post(t, s, "produce", request(`{"amount":1}`, false), http.StatusOK, "at offset 0")
	post(t, s, "produce", request(`{}`, true), http.StatusBadRequest, "missing properties")

	const creation = `{"name":"bare","configs":{"confluent.value.schema.validation":"true"}}`
	post(t, s, "create-topic", creation, http.StatusOK, "Warning: subject bare-value has no schema")
	const change = `{"kind":"topic","name":%q,"key":%q,"value":%q}`
	post(t, s, "alter-config", fmt.Sprintf(change, "plain", config.ValidateKeysKey, "true"), http.StatusOK, "Warning: subject plain-key has no schema")
	post(t, s, "alter-config", fmt.Sprintf(change, "hooks", config.ValidationActionKey, "warn"), http.StatusOK, `action."`)
}
