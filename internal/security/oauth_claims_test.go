package security

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/config"
)

func TestAValidatorNeedsAnIssuerAndAnAudienceUnlessThatIsWaived(t *testing.T) {
	const prefix, audience = "listener.name.s.oauthbearer.", audienceKey + "=kafka"
	for _, c := range []struct {
		properties []string
		err        string
	}{
		{properties: []string{audience}, err: anyIssuerKey + "=true"},
		{properties: []string{audience, issuerKey + "= "}, err: "set " + issuerKey},
		{properties: []string{audience, anyIssuerKey + "=false"}, err: "set " + issuerKey},
		{properties: []string{audience, "listener.name.other." + issuerKey + "=idp"}, err: "set " + issuerKey},
		{properties: []string{audience, anyIssuerKey + "=true", groupsClaimKey + "=groups"}, err: "needs both"},
		{properties: []string{audience, anyIssuerKey + "=true"}},
		{properties: []string{audience, prefix + anyIssuerKey + "=TRUE"}},
		{properties: []string{audience, issuerKey + "=idp"}},
		{properties: []string{prefix + audience, prefix + issuerKey + "=idp"}},
		{properties: []string{issuerKey + "=idp"}, err: anyAudienceKey + "=true"},
		{properties: []string{issuerKey + "=idp", audienceKey + "= , "}, err: "set " + audienceKey},
		{properties: []string{issuerKey + "=idp", anyAudienceKey + "=false"}, err: "set " + audienceKey},
		{properties: []string{anyIssuerKey + "=true"}, err: "set " + audienceKey},
		{properties: []string{anyAudienceKey + "=true"}, err: "set " + issuerKey},
		{properties: []string{issuerKey + "=idp", anyAudienceKey + "=true", groupsClaimKey + "=groups"}, err: "needs both"},
		{properties: []string{issuerKey + "=idp", anyAudienceKey + "=true"}},
		{properties: []string{issuerKey + "=idp", prefix + anyAudienceKey + "=true"}},
	} {
		validating := []string{prefix + serverHandlerKey + "=" + config.OAuthValidatorClass, jwksURLKey + "=http://localhost:1/keys"}
		warnings, err := Check(oauthBroker(t, append(validating, c.properties...)...))
		if (err != nil) != (c.err != "") || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%v: error = %v, want %q", c.properties, err, c.err)
		}
		if len(warnings) > 0 {
			t.Errorf("%v: warnings = %v, want none", c.properties, warnings)
		}
	}
}
