package acls

import (
	"fmt"
	"strings"
)

// TopicMistake explains why an ACL for a topic's name or prefix, which brokers accept, does not match the
// topics that it seems to name. It returns "" if it sees no such reason. Other characters that no topic can
// have are no mistake, since such an ACL also guards a schema's subject, such as shop/money.proto.
func TopicMistake(name string) string {
	if !strings.Contains(name, ",") {
		return ""
	}
	return fmt.Sprintf("%q is one name and not a list; give each topic its own ACL", name)
}
