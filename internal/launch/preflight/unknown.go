package preflight

import (
	"strings"

	"barnabas/internal/config"
)

// RejectUnknown turns the warnings about unknown properties into errors.
func (r *Report) RejectUnknown() {
	warnings := Findings{}
	for _, w := range r.Warnings {
		if strings.HasPrefix(w.Message, config.UnknownProperty) {
			r.Errors = append(r.Errors, w)
		} else {
			warnings = append(warnings, w)
		}
	}
	r.Warnings = warnings
}
