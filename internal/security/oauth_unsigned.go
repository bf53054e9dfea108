package security

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/security/jaas"
)

// strimziValidationOptions are the JAAS options that tell Strimzi's callback handler how to validate
// tokens. Those of its logins, such as oauth.client.id, say nothing about who is admitted.
var strimziValidationOptions = []string{
	"oauth.jwks.endpoint.uri", "oauth.introspection.endpoint.uri", "oauth.valid.issuer.uri",
	"oauth.check.audience", "oauth.custom.claim.check",
}

// validatesTokens reports whether a callback handler is Kafka's for signed tokens.
func validatesTokens(handler string) bool {
	return strings.HasSuffix(handler, ".OAuthBearerValidatorCallbackHandler")
}

// checkUnsignedIsMeant is for a listener without the validating handler. It returns an error if any
// setting shows that the operator expects tokens to be validated, unless the handler for unsigned
// tokens was chosen by name.
func (b *builder) checkUnsignedIsMeant(l login) error {
	c := b.client(oauthName)
	handler := c.text(serverHandlerKey)
	if strings.HasSuffix(handler, ".OAuthBearerUnsecuredValidatorCallbackHandler") {
		return nil
	}

	if keys := b.miscasedValidationKeys(); len(keys) > 0 {
		return fmt.Errorf("OAUTHBEARER would accept unsigned tokens and ignore %s; write the whole key in lower case, "+
			"the names of the listener and the mechanism included", strings.Join(keys, ", "))
	}

	_, handlerKey := b.all.MechanismProperty(b.listener.Name, oauthName, serverHandlerKey)
	if cmp.Or(handler, c.text(jwksURLKey), c.text(audienceKey), c.text(issuerKey)) != "" {
		return fmt.Errorf("OAUTHBEARER would accept unsigned tokens and ignore sasl.oauthbearer.*; set %s=%s", handlerKey, config.OAuthValidatorClass)
	}

	for _, e := range l.entries {
		if option := validationOption(e); option != "" {
			return fmt.Errorf("OAUTHBEARER would accept unsigned tokens and ignore the option %s in %s; set %s=%s, "+
				"and give the provider in the properties %s, %s and %s",
				option, l.source, handlerKey, config.OAuthValidatorClass, jwksURLKey, issuerKey, audienceKey)
		}
	}
	return nil
}

// miscasedValidationKeys returns the keys that would ask this listener to validate tokens if they
// were in lower case.
func (b *builder) miscasedValidationKeys() []string {
	isSet := func(value string) bool { return value != "" }
	asksForValidation := map[string]func(value string) bool{
		serverHandlerKey: validatesTokens,
		jwksURLKey:       isSet,
		issuerKey:        isSet,
		audienceKey:      isSet,
		groupsClaimKey:   isSet,
		"sasl.jaas.config": func(value string) bool {
			e, err := jaas.ParseEntry(value)
			return err == nil && validationOption(e) != ""
		},
	}

	var keys []string
	for base, asks := range asksForValidation {
		for key, value := range b.all.Miscased(b.listener.Name, oauthName, base) {
			if asks(value) {
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	return keys
}

// validationOption returns an option of an OAuth entry that asks for tokens to be validated, or "".
// Kafka's own properties count too, since they have no effect among the options.
func validationOption(e jaas.Entry) string {
	if !e.Is(oauthModule) {
		return ""
	}
	for _, option := range slices.Concat(strimziValidationOptions, []string{jwksURLKey, issuerKey, audienceKey, groupsClaimKey}) {
		if value := strings.TrimSpace(e.Options[option]); value != "" && !strings.EqualFold(value, "false") {
			return option
		}
	}
	return ""
}
