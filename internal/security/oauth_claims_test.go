package security

import (
	"strings"
	"testing"

	"barnabas/internal/config"
)

func TestAValidatorWithoutAnIssuerOrAnAudienceStartsWithAWarning(t *testing.T) {
	const prefix = "listener.name.s.oauthbearer."
	for _, c := range []struct {
		properties []string
		want       string // the end of the warning, or "" for none
	}{
		{nil, "set " + issuerKey + " and " + audienceKey},
		{[]string{issuerKey + "=idp"}, "for any application if the provider's keys have signed them; set " + audienceKey},
		{[]string{issuerKey + "=idp", audienceKey + "= , "}, "set " + audienceKey},
		{[]string{audienceKey + "=kafka"}, "from any issuer if the provider's keys have signed them; set " + issuerKey},
		{[]string{"listener.name.other." + issuerKey + "=idp", audienceKey + "=kafka"}, "set " + issuerKey},
		{[]string{issuerKey + "=idp", audienceKey + "=kafka"}, ""},
		{[]string{prefix + issuerKey + "=idp", prefix + audienceKey + "=kafka"}, ""},
	} {
		validating := []string{prefix + serverHandlerKey + "=" + config.OAuthValidatorClass, jwksURLKey + "=http://localhost:1/keys"}
		warnings, err := Check(oauthBroker(t, append(validating, c.properties...)...))
		if err != nil {
			t.Errorf("%v: error = %v, want none", c.properties, err)
		}

		var got string
		for _, w := range warnings {
			if strings.Contains(w.Text, "OAUTHBEARER") {
				got += w.Text
			}
		}
		if (got == "") != (c.want == "") || !strings.HasSuffix(got, c.want) {
			t.Errorf("%v: warning = %q, want one that ends in %q", c.properties, got, c.want)
		}
	}
}
