package preflight

import (
	"errors"
	"maps"

	"barnabas/internal/config"
	"barnabas/internal/declare"
	"barnabas/internal/declare/spec"
)

// LoadDeclared reads the files that a broker applies at startup. It rejects what this broker's
// configuration rules out, since a failure after startup would only be logged. It is not part
// of Load, so that a health check does not depend on the files.
func (r *Report) LoadDeclared() {
	paths := r.declaredIn
	if len(paths) == 0 || r.Config == nil {
		return
	}

	declared, err := spec.Load(spec.Sources{Paths: paths})
	if faults, ok := errors.AsType[spec.Errors](err); ok {
		r.addFaults(faults)
		return
	}
	r.Bootstrap.Declared = declared
	for _, note := range declared.Notes {
		r.Warnings.addf("", "%s", note)
	}

	c := r.Config
	if c.ControllerOnly() {
		r.Warnings.addf(paths[0], "a node that is only a controller creates nothing; give the file to the brokers")
		return
	}

	var faults spec.Errors
	for _, key := range declare.UnknownDefaults(declared.Defaults) {
		faults.Addf(declared.Defaults[key].At, "unknown broker property %s", key)
	}
	for _, topic := range declared.Topics {
		configs := topic.Config.Values()
		if declare.TurnsValidationOn(declared.Defaults) { // c does not have those defaults yet
			maps.DeleteFunc(configs, func(key, _ string) bool { return config.IsSchemaKey(key) })
		}
		if err := c.ValidateTopic(configs); err != nil {
			faults.Addf(topic.Config.Locate(err.Error(), topic.At), "topic %s: %w", topic.Name, err)
		}
	}
	if len(declared.ACLs) > 0 && c.String("authorizer.class.name") == "" {
		faults.Addf(declared.ACLs[0].At, "%w", declare.ErrNoAuthorizer)
	}
	if declared.UsesRegistry() && c.String("schema.registry.listen") == "" {
		faults.Addf(declared.FirstUseOfRegistry(), "schemas need schema.registry.listen on this broker")
	}

	r.addFaults(faults)
}

func (r *Report) addFaults(faults spec.Errors) {
	for _, fault := range faults {
		r.Errors = append(r.Errors, Finding{Source: fault.At.File, Line: fault.At.Line, Message: fault.Err.Error()})
	}
}
