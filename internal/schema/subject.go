package schema

import "strings"

// TopicOfSubject returns the topic whose ACLs apply to a subject, in whichever context. It returns ""
// for a name that stands for a context, such as ":.staging:".
func TopicOfSubject(subject string) string {
	name := subject
	if qualified, ok := strings.CutPrefix(subject, ":."); ok {
		_, name, _ = strings.Cut(qualified, ":")
	}

	for _, suffix := range [...]string{"-key", "-value"} {
		if topic, ok := strings.CutSuffix(name, suffix); ok && topic != "" {
			return topic
		}
	}
	return name
}
