package api

import (
	"fmt"
	"strings"
)

//go:generate go test . -run TestAPIsPage -update

// Page returns docs/reference/apis.md.
func Page() string {
	var w strings.Builder
	w.WriteString(`# Supported APIs

This page is generated from the registry in ` + "`internal/api`" + `; do not edit it. The same registry feeds ApiVersions.
An API that is not listed here is not advertised, and a request for it closes the connection.
The newest version of each is that of Kafka 4.4. Topology descriptions (KIP-1331), client telemetry (KIP-714), two-phase commit (KIP-939) and
KRaft's internal APIs, UnregisterController included, are not served.
The last column lists the ACLs that are checked when an [authorizer](../operate/security/authorization.md) is configured.

| Key | API | Versions | Authorization |
|---|---|---|---|
`)
	for _, a := range All() {
		fmt.Fprintf(&w, "| %d | [%s](#%s) | %s | %s |\n", a.Key, a.Name, strings.ToLower(a.Name), versionRange(a), a.Access)
	}
	var audited []string
	for _, a := range All() {
		if a.Audit != nil {
			audited = append(audited, a.Name)
		}
	}
	fmt.Fprintf(&w, "\nThe [audit log](../operate/security/audit.md) records the changes of %s.\n", strings.Join(audited, ", "))
	for _, a := range All() {
		fmt.Fprintf(&w, "\n## %s\n\n", a.Name)
		for i, added := range a.Versions {
			fmt.Fprintf(&w, "- v%d: %s\n", int(a.Min)+i, added)
		}
	}
	return w.String()
}

func versionRange(a *API) string {
	if a.Min == a.Max {
		return fmt.Sprint(a.Min)
	}
	return fmt.Sprintf("%d-%d", a.Min, a.Max)
}
