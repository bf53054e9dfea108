package plan

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestADenyRestrictsTheAllowsThatItOverlaps(t *testing.T) {
	parse := func(text string) ACL {
		user, name, _ := strings.Cut(text, " ")
		b := ACL{Principal: "User:" + user, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral}
		if group, isGroup := strings.CutPrefix(user, "@"); isGroup {
			b.Principal = "Group:" + group
		}
		if prefix, prefixed := strings.CutSuffix(name, "..."); prefixed {
			b.ResourceName, b.ResourcePatternType = prefix, kmsg.ACLResourcePatternTypePrefixed
		}
		return b
	}
	for pair, want := range map[[2]string]bool{
		{"eve a", "eve *"}: true, {"* a", "eve *"}: true, {"eve a", "* *"}: true, {"bob a", "eve *"}: false,
		{"eve ab", "eve a..."}: true, {"eve ab...", "eve a..."}: true, {"eve a...", "eve ab..."}: true,
		{"eve *", "eve a..."}: true, {"eve a", "eve ab..."}: false, {"eve b...", "eve a..."}: false,
		{"@ops a", "eve *"}: true, {"eve a", "@ops *"}: true, {"@ops a", "@dev *"}: true, {"@ops b", "@ops a..."}: false,
	} {
		if got := restricts(parse(pair[0]), parse(pair[1])); got != want {
			t.Errorf("Deny %s, Allow %s: got %t", pair[0], pair[1], got)
		}
	}
}
