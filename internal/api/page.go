package api

import (
	"fmt"
	"strings"
)

//go:generate go test . -run TestAPIsPage -update

// pageNotes is what the table cannot show. What each version added is Kafka's history, and stays in [API.Versions].
const pageNotes = `
## Notes

- The APIs of share groups and streams groups are advertised only if [their feature](../operate/migration/features.md) is enabled.
- DescribeQuorum, UnregisterBroker, AddRaftVoter and RemoveRaftVoter are advertised only with ` + "`process.roles`" + `.
  AddRaftVoter ignores the directory id, and in RemoveRaftVoter a zero one matches any.
- Version 0 of OffsetCommit and OffsetFetch keeps the offsets in ZooKeeper, for consumers of Kafka 0.8.
- ListOffsets waits at most 20 seconds for tiered storage, whatever the request's timeout.
`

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
		fmt.Fprintf(&w, "| %d | %s | %s | %s |\n", a.Key, a.Name, versionRange(a), a.Access)
	}
	var audited []string
	for _, a := range All() {
		if a.Audit != nil {
			audited = append(audited, a.Name)
		}
	}
	fmt.Fprintf(&w, "\nThe [audit log](../operate/security/audit.md) records the changes of %s.\n", strings.Join(audited, ", "))
	w.WriteString(pageNotes)
	return w.String()
}

func versionRange(a *API) string {
	if a.Min == a.Max {
		return fmt.Sprint(a.Min)
	}
	return fmt.Sprintf("%d-%d", a.Min, a.Max)
}
