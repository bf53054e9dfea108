package declare

import (
	"cmp"
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"barnabas/internal/declare/spec"
	"barnabas/internal/operation"
	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/quotas"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// mechanisms has the numbers that requests use.
var mechanisms = map[string]int8{spec.SHA256: 1, spec.SHA512: 2}

func (c Cluster) readAccess(ctx context.Context, s *spec.Spec, policy Policy, current *state) (err error) {
	if len(s.Quotas)+len(s.Users) > 0 {
		current.quotas, err = c.quotas(ctx)
		// Whoever manages only users needs no right to see quotas.
		current.quotasHidden = len(s.Quotas) == 0 && isDenied(err)
		if err != nil && !current.quotasHidden {
			return err
		}
	}

	seeksRoles := len(s.Teams) > 0 && (policy.Prune || policy.FindLeftovers || dropsPrefix(s.Teams, current.defaults))
	if len(s.ACLs)+len(s.Users) > 0 || seeksRoles {
		current.acls, err = c.acls(ctx)
		if errors.Is(err, wire.ErrOmittedACLs) && !policy.Prune && !seeksRoles {
			err = nil // only what is added matters, and no file can add such an ACL
		}
		if errors.Is(err, kerr.SecurityDisabled) && len(s.ACLs) > 0 {
			return &spec.Error{At: s.ACLs[0].At, Err: ErrNoAuthorizer}
		}
		if err != nil && !errors.Is(err, kerr.SecurityDisabled) {
			return err
		}
	}

	allowsGroup := func(a spec.ACL) bool {
		return acl.IsGroup(a.Principal) && a.Permission == kmsg.ACLPermissionTypeAllow && !current.acls[a.Binding]
	}
	if slices.ContainsFunc(s.ACLs, allowsGroup) {
		current.grantsToNobody = acls.LacksGroupsClaim(ctx, c.Kafka)
	}

	if len(s.Users) == 0 {
		return nil
	}
	current.credentials, err = c.credentials(ctx)
	if err != nil || policy.CreateOnly || c.TryLogin == nil {
		return err
	}

	if len(current.credentials) > 0 && len(current.acls)+len(s.ACLs) > 0 {
		current.mayAllowEveryone = c.mayAllowEveryone(ctx, current.anyBroker)
	}
	return c.tryLogins(ctx, s.Users, current)
}

// mayAllowEveryone is true in doubt, which only makes the order of the steps more careful.
// Kafka lists the property only if it is set, and then hides its value.
func (c Cluster) mayAllowEveryone(ctx context.Context, broker string) bool {
	described, err := c.describe(ctx, kmsg.ConfigResourceTypeBroker, []string{broker})
	for _, entry := range described[broker] {
		if entry.Name == "allow.everyone.if.no.acl.found" {
			return entry.Value == nil || *entry.Value != "false"
		}
	}
	return err != nil
}

// ErrNoAuthorizer is the fault of an ACL on a cluster that cannot enforce it.
var ErrNoAuthorizer = errors.New("the brokers have no authorizer, so they take no ACLs; set authorizer.class.name")

func (c Cluster) tryLogins(ctx context.Context, users []spec.User, current *state) error {
	for _, user := range users {
		for _, mechanism := range user.Mechanisms {
			if _, exists := current.credentials[user.Name][mechanism]; !exists || user.Password == "" {
				continue
			}
			login, err := c.TryLogin(ctx, user.Name, mechanism, user.Password)
			if err != nil {
				return fmt.Errorf("checking the password of user %s: %w", user.Name, err)
			}
			current.credentials[user.Name][mechanism] = login
		}
	}
	return nil
}

func (c Cluster) credentials(ctx context.Context) (map[string]map[string]Login, error) {
	response, err := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest().RequestWith(ctx, c.Kafka)
	if err == nil {
		err = operation.ResponseError(response.ErrorCode, response.ErrorMessage)
	}
	if err != nil {
		return nil, fmt.Errorf("listing users: %w", withRight(err, describesCluster))
	}
	users := map[string]map[string]Login{}
	for _, user := range response.Results {
		if err := operation.ResponseError(user.ErrorCode, user.ErrorMessage); err != nil && !errors.Is(err, kerr.ResourceNotFound) {
			return nil, fmt.Errorf("describing user %s: %w", user.User, err)
		}
		users[user.User] = map[string]Login{}
		for name, number := range mechanisms {
			for _, credential := range user.CredentialInfos {
				if credential.Mechanism == number {
					users[user.User][name] = Unchecked
				}
			}
		}
	}
	return users, nil
}

// acls returns the others with wire.ErrOmittedACLs if some are too long to be listed.
func (c Cluster) acls(ctx context.Context) (map[spec.Binding]bool, error) {
	found, err := acls.Find(ctx, c.Kafka, acls.All())
	if err != nil && !errors.Is(err, wire.ErrOmittedACLs) {
		return nil, fmt.Errorf("listing ACLs: %w", withRight(err, describesCluster))
	}

	bindings := map[spec.Binding]bool{}
	for _, b := range found {
		p, e := b.Pattern, b.Entry
		bindings[spec.Binding{
			Resource: kmsg.ACLResourceType(p.Resource), Name: p.Name, Pattern: kmsg.ACLResourcePatternType(p.Type),
			Principal: e.Principal, Host: e.Host, Operation: kmsg.ACLOperation(e.Operation), Permission: kmsg.ACLPermissionType(e.Permission),
		}] = true
	}
	return bindings, err
}

func toACL(b spec.Binding) acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{Resource: acl.ResourceType(b.Resource), Type: acl.PatternType(b.Pattern), Name: b.Name},
		Entry:   acl.Entry{Principal: b.Principal, Host: b.Host, Operation: acl.Operation(b.Operation), Permission: acl.Permission(b.Permission)},
	}
}

// emptyName keeps the quota of a user's clients without an id apart from the user's own.
const emptyName = "\x00"

// entityParts has the fields of an entity under Kafka's names.
func entityParts(e *spec.Entity) map[string]*string {
	return map[string]*string{"user": &e.User, "client-id": &e.ClientID, "ip": &e.IP}
}

func (c Cluster) quotas(ctx context.Context) (map[spec.Entity]map[string]string, error) {
	found, err := quotas.Find(ctx, c.Kafka, quotas.Filter{})
	if err != nil {
		return nil, fmt.Errorf("listing quotas: %w", withRight(err, "DescribeConfigs on the cluster"))
	}

	limits := map[spec.Entity]map[string]string{}
	for _, entry := range found {
		var entity spec.Entity
		for _, part := range entry.Entity {
			field := entityParts(&entity)[part.Type]
			if field == nil {
				return nil, fmt.Errorf("listing quotas: unknown type of entity %q", part.Type)
			}
			*field = spec.Default
			if part.Name != nil {
				*field = cmp.Or(*part.Name, emptyName)
			}
		}
		for key, limit := range entry.Limits {
			if limits[entity] == nil {
				limits[entity] = map[string]string{}
			}
			limits[entity][key] = strconv.FormatFloat(limit, 'f', -1, 64)
		}
	}
	return limits, nil
}

func (c Cluster) setQuotas(ctx context.Context, steps []Step, validateOnly bool) ([]error, error) {
	errs := make([]error, len(steps))
	for i, step := range steps {
		err := quotas.Alter(ctx, c.Kafka, quotaChange(step), validateOnly)

		// Without a response, the error is no fault of this step.
		_, rejected := errors.AsType[*operation.BrokerError](err)
		if err != nil && !rejected && !errors.Is(err, operation.ErrNoResult) {
			return nil, err
		}
		errs[i] = err
	}
	return errs, nil
}

func quotaChange(step Step) quotas.Change {
	change := quotas.Change{Set: map[string]float64{}, Remove: step.unset}
	for kind, name := range entityParts(&step.entity) {
		switch *name {
		case "":
		case spec.Default:
			change.Entity = append(change.Entity, quotas.Part{Type: kind})
		default:
			change.Entity = append(change.Entity, quotas.Part{Type: kind, Name: name})
		}
	}

	for key, limit := range step.set {
		change.Set[key], _ = strconv.ParseFloat(limit.Value, 64) // package spec has checked it
	}
	return change
}

func (c Cluster) addACLs(ctx context.Context, steps []Step) ([]error, error) {
	var bindings []acl.Binding
	for _, step := range steps {
		bindings = append(bindings, toACL(step.binding))
	}
	return acls.CreateEach(ctx, c.Kafka, bindings)
}

func (c Cluster) removeACLs(ctx context.Context, steps []Step) ([]error, error) {
	var filters []acl.Filter
	for _, step := range steps {
		filters = append(filters, acls.Only(toACL(step.binding)))
	}

	results, err := acls.DeleteEach(ctx, c.Kafka, filters)
	var errs []error
	for _, result := range results {
		errs = append(errs, errors.Join(result.Errs...))
	}
	return errs, err
}

// alterCredentials sends a request for each step, since Kafka rejects one that names a user twice.
// It stops at a failure, which keeps the order that planPassword relies on.
func (c Cluster) alterCredentials(ctx context.Context, steps []Step) ([]error, error) {
	errs := slices.Repeat([]error{errSkipped}, len(steps))
	for i, step := range steps {
		errs[i] = c.alterCredential(ctx, step)
		if errs[i] != nil {
			break
		}
	}
	return errs, nil
}

func (c Cluster) alterCredential(ctx context.Context, step Step) error {
	request := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	if step.Action == RemoveLogin {
		request.Deletions = append(request.Deletions,
			kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: step.Name, Mechanism: mechanisms[step.mechanism]})
	} else {
		upsertion, err := saltPassword(step)
		if err != nil {
			return err
		}
		request.Upsertions = append(request.Upsertions, upsertion)
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return err
	}
	if len(response.Results) == 0 {
		return operation.ErrNoResult
	}
	return operation.ResponseError(response.Results[0].ErrorCode, response.Results[0].ErrorMessage)
}

func saltPassword(step Step) (kmsg.AlterUserSCRAMCredentialsRequestUpsertion, error) {
	const iterations = 4096 // the default of Kafka's tools
	newHash := sha512.New
	if step.mechanism == spec.SHA256 {
		newHash = sha256.New
	}
	salt := []byte(rand.Text())
	salted, err := pbkdf2.Key(newHash, step.password, salt, iterations, newHash().Size())
	return kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: step.Name, Mechanism: mechanisms[step.mechanism], Iterations: iterations, Salt: salt, SaltedPassword: salted,
	}, err
}
