package plan

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// parseReaders reads ACLs such as "+report:*" and "-report:pay*", which allow and deny reading.
func parseReaders(text string) ACLs {
	all := ACLs{}
	for word := range strings.FieldsSeq(text) {
		user, topic, _ := strings.Cut(word[1:], ":")
		b := ACL{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:" + user, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow}
		if prefix, many := strings.CutSuffix(topic, "*"); many && prefix != "" {
			b.ResourceName, b.ResourcePatternType = prefix, kmsg.ACLResourcePatternTypePrefixed
		}
		if word[0] == '-' {
			b.PermissionType = kmsg.ACLPermissionTypeDeny
		}
		all[HashACL(b)] = b
	}
	return all
}

func TestAnExtraReaderIsOneWhomOnlyTheDestinationAdmits(t *testing.T) {
	for name, c := range map[string]struct {
		there, here string
		open        bool
		want        string
	}{
		"a Deny is missing":               {"+report:* -report:payroll", "+report:*", false, "User:report payroll"},
		"a prefixed Deny is missing":      {"+*:* -report:pay*", "+*:*", false, "User:report payroll"},
		"the same ACLs":                   {"+report:* -report:payroll", "+report:* -report:payroll", false, ""},
		"a wider Deny here":               {"+report:* -report:payroll", "+report:* -*:pay*", false, ""},
		"a Deny for somebody else":        {"+report:* -guest:payroll", "+report:*", false, ""},
		"an Allow for one topic":          {"+app:orders", "+guest:orders", false, "User:guest orders"},
		"a wider Allow here":              {"+app:orders", "+app:*", false, "User:app payroll"},
		"an Allow for other topics":       {"+app:orders", "+guest:logs*", false, ""},
		"nobody is admitted":              {"+app:orders", "", false, ""},
		"no authorizer":                   {"+app:*", "", true, "User:* orders"},
		"open, but each topic has an ACL": {"+app:*", "+app:*", true, ""},
		"everyone reads at the source":    {"+*:*", "", true, ""},
	} {
		principal, topic, _ := ExtraReader(parseReaders(c.there), Access{parseReaders(c.here), c.open}, []string{"orders", "payroll"})
		if got := strings.TrimSpace(principal + " " + topic); got != c.want {
			t.Errorf("%s: extra reader = %q, want %q", name, got, c.want)
		}
	}
}
