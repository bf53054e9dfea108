package catalog

import "barnabas/internal/security/acl"

// ObstaclesPath is the route that returns Obstacles. A slash and a subject may follow it.
const ObstaclesPath = "v1/barnabas/obstacles"

// Obstacles are why the sender's changes of a subject would be rejected, whatever their content.
// A registry's API has no other way to try a change without making it. Each is "" if there is none.
type Obstacles struct {
	// Register and Configure name the missing right to add a version, and to set the config or the mode.
	Register  string `json:"register,omitempty"`
	Configure string `json:"configure,omitempty"`
	// Mode is the one that applies to the subject, unless that is READWRITE.
	Mode string `json:"mode,omitempty"`
}

// Obstacles returns those of a subject or a context.
func (q *Request) Obstacles(scope string) (o Obstacles, err error) {
	if denial := q.authorize(acl.AlterConfigs, scope); denial != nil {
		o.Configure = denial.Error()
	}
	if mode := q.modeInScope(scope); mode != readWriteMode && q.authorize(acl.Describe, scope) == nil {
		o.Mode = mode
	}
	if _, name := split(scope); name == "" {
		return o, nil
	}

	subject, err := q.openToRegister(scope)
	if err == nil {
		err = q.authorizeNewVersion(subject, nil)
	}
	if isForbidden(err) {
		o.Register = err.Error()
		return o, nil
	}
	return o, err
}
