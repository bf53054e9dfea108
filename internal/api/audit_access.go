package api

import (
	"fmt"

	"barnabas/internal/security/acl"
	"barnabas/internal/sys/audit"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file describes the changes of ACLs, credentials and tokens for the audit log.

// aclOf adds an event for one ACL, or for a filter.
func (t *trail) aclOf(a kmsg.CreateACLsRequestCreation) *change {
	c := t.another("acl", a.ResourceName)
	c.set("resource_type", acl.ResourceType(a.ResourceType))
	c.set("pattern_type", a.ResourcePatternType)
	c.set("principal", a.Principal)
	c.set("host", a.Host)
	c.set("operation", acl.Operation(a.Operation))
	c.set("permission", a.PermissionType)
	return c
}

func auditCreateACLs(t *trail, in *kmsg.CreateACLsRequest, out *kmsg.CreateACLsResponse) {
	for i, creation := range in.Creations {
		c := t.aclOf(creation)
		if i < len(out.Results) {
			c.result(out.Results[i].ErrorCode)
		}
	}
}

// auditDeleteACLs logs each deleted ACL, and each filter that failed or matched none.
func auditDeleteACLs(t *trail, in *kmsg.DeleteACLsRequest, out *kmsg.DeleteACLsResponse) {
	for i, f := range in.Filters {
		var result kmsg.DeleteACLsResponseResult
		if i < len(out.Results) {
			result = out.Results[i]
		}
		for _, m := range result.MatchingACLs {
			t.aclOf(kmsg.CreateACLsRequestCreation{
				ResourceType: m.ResourceType, ResourceName: m.ResourceName, ResourcePatternType: m.ResourcePatternType,
				Principal: m.Principal, Host: m.Host, Operation: m.Operation, PermissionType: m.PermissionType,
			}).result(m.ErrorCode)
		}
		if len(result.MatchingACLs) > 0 && result.ErrorCode == 0 {
			continue
		}
		c := t.aclOf(kmsg.CreateACLsRequestCreation{
			ResourceType: f.ResourceType, ResourceName: orEmpty(f.ResourceName), ResourcePatternType: f.ResourcePatternType,
			Principal: orEmpty(f.Principal), Host: orEmpty(f.Host), Operation: f.Operation, PermissionType: f.PermissionType,
		})
		c.kind = "acl-filter"
		c.set("matches", len(result.MatchingACLs))
		c.result(result.ErrorCode)
	}
}

func auditAlterCredentials(t *trail, in *kmsg.AlterUserSCRAMCredentialsRequest, out *kmsg.AlterUserSCRAMCredentialsResponse) {
	mechanism := func(number int8) string {
		if name, known := map[int8]string{1: "SCRAM-SHA-256", 2: "SCRAM-SHA-512"}[number]; known {
			return name
		}
		return fmt.Sprint("mechanism.", number)
	}
	for _, d := range in.Deletions {
		t.of("user", d.Name).set(mechanism(d.Mechanism), audit.Deleted)
	}
	for _, u := range in.Upsertions {
		t.of("user", u.Name).set(mechanism(u.Mechanism), fmt.Sprint("iterations=", u.Iterations))
	}
	for _, r := range out.Results {
		t.of("user", r.User).result(r.ErrorCode)
	}
}

func auditCreateToken(t *trail, in *kmsg.CreateDelegationTokenRequest, out *kmsg.CreateDelegationTokenResponse) {
	c := t.of("delegation-token", out.TokenID)
	c.set("owner", out.PrincipalType+":"+out.PrincipalName)
	for i, r := range in.Renewers {
		c.set(fmt.Sprint("renewer.", i), r.PrincipalType+":"+r.PrincipalName)
	}
	c.set("max_lifetime_ms", in.MaxLifetimeMillis)
	c.result(out.ErrorCode)
}

// auditTokenExpiry is the Audit of renewing and expiring. A request has only the token's secret,
// so the id is looked up while the token still exists.
func auditTokenExpiry(b *Broker, _ *Request, in kmsg.Request) func(*trail, kmsg.Response) {
	var hmac []byte
	var period int64
	switch in := in.(type) {
	case *kmsg.RenewDelegationTokenRequest:
		hmac = in.HMAC
		period = in.RenewTimeMillis
	case *kmsg.ExpireDelegationTokenRequest:
		hmac = in.HMAC
		period = in.ExpiryPeriodMillis
	}
	id := ""
	if b.Tokens != nil {
		id = b.Tokens.IDOf(hmac)
	}
	return func(t *trail, out kmsg.Response) {
		t.of("delegation-token", id).set("period_ms", period)
		switch out := out.(type) {
		case *kmsg.RenewDelegationTokenResponse:
			t.result(out.ErrorCode)
		case *kmsg.ExpireDelegationTokenResponse:
			t.result(out.ErrorCode)
		}
	}
}
