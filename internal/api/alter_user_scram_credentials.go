package api

import (
	"context"
	"maps"
	"slices"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 51, Name: "AlterUserScramCredentials", Min: 0, Max: 0, MaxFrame: 16 << 20, Expansion: 16,
	Versions: []string{"sets and deletes SCRAM credentials (KIP-554)"},
	Access:   onCluster(acl.Alter, denyAlterUserSCRAMCredentials),
	Audit:    audited(auditAlterCredentials),
	Handle:   handleAlterUserSCRAMCredentials,
})

// credentialChange is a change of one credential; nil credential deletes it.
type credentialChange struct {
	mechanism  *security.SCRAM
	credential *znode.SCRAMCredential
}

// handleAlterUserSCRAMCredentials changes all credentials of a user or none. The
// client has salted the password; the broker never sees it.
func handleAlterUserSCRAMCredentials(b *Broker, q *Request) {
	in := new(kmsg.AlterUserSCRAMCredentialsRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}

	r := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	addResult := func(user string, e *Error) {
		result := kmsg.AlterUserSCRAMCredentialsResponseResult{User: user}
		message := ""
		if e != nil {
			result.ErrorCode, message = int16(e.Code), e.Message
		}
		result.ErrorMessage = &message
		r.Results = append(r.Results, result)
	}

	changes, failed := scramChanges(in)
	b.backgroundWait(q, func(ctx, waiting context.Context) {
		// This broker writes the znodes itself, but only where it would forward other requests.
		_, found := b.findController(waiting, q, 0)
		if !found {
			for _, user := range alteredUsers(in) {
				addResult(user, reject(wire.NotController, explain(wire.NotController)))
			}
			q.Reply(r)
			return
		}

		users := alteredUsers(in)
		errs := overlapChanges(b, users, func(i int) error {
			if failed[users[i]] != nil {
				return nil
			}
			return b.alterCredentials(ctx, users[i], changes[users[i]])
		})
		for i, user := range users {
			e := failed[user]
			if e == nil {
				e = b.toError("altering credentials of "+user, errs[i])
			}
			addResult(user, e)
		}

		b.awaitConfigs(ctx, q)
		q.Reply(r)
	})
}

// alteredUsers returns the users that a request names, sorted.
func alteredUsers(in *kmsg.AlterUserSCRAMCredentialsRequest) []string {
	users := map[string]bool{}
	for _, d := range in.Deletions {
		users[d.Name] = true
	}
	for _, u := range in.Upsertions {
		users[u.Name] = true
	}
	return slices.Sorted(maps.Keys(users))
}

// scramChanges checks the request and gathers the changes of each user.
func scramChanges(in *kmsg.AlterUserSCRAMCredentialsRequest) (map[string][]credentialChange, map[string]*Error) {
	changes, failed := map[string][]credentialChange{}, map[string]*Error{}
	check := func(user string, number int8) *security.SCRAM {
		m := scramByNumber(number)
		switch {
		case user == "":
			failed[user] = errEmptyUser
		case m == nil:
			failed[user] = reject(wire.UnsupportedSASLMechanism, "Unknown SCRAM mechanism")
		case failed[user] != nil:
		case slices.ContainsFunc(changes[user], func(c credentialChange) bool { return c.mechanism == m }):
			failed[user] = reject(wire.DuplicateResource, "A user credential cannot be altered twice in the same request")
		default:
			return m
		}
		return nil
	}

	for _, u := range in.Upsertions {
		m := check(u.Name, u.Mechanism)
		switch {
		case m == nil:
			continue
		case u.Name == security.NodeUser:
			failed[u.Name] = reject(wire.UnacceptableCredential, "This name is reserved for the certificates of nodes")
		case u.Iterations < m.MinIterations:
			failed[u.Name] = reject(wire.UnacceptableCredential, "Too few iterations")
		case u.Iterations > security.MaxSCRAMIterations:
			failed[u.Name] = reject(wire.UnacceptableCredential, "Too many iterations")
		case len(u.SaltedPassword) == 0: // no key can be derived from it
			failed[u.Name] = reject(wire.UnacceptableCredential, "The salted password must not be empty")
		default:
			c := m.Credential(u.Salt, u.SaltedPassword, u.Iterations)
			changes[u.Name] = append(changes[u.Name], credentialChange{m, &c})
		}
	}

	for _, d := range in.Deletions {
		if m := check(d.Name, d.Mechanism); m != nil {
			changes[d.Name] = append(changes[d.Name], credentialChange{m, nil})
		}
	}
	return changes, failed
}

// alterCredentials revokes a user who is left without a password. A changed password revokes nothing, because
// the broker cannot tell it from the same one with another salt.
func (b *Broker) alterCredentials(ctx context.Context, user string, changes []credentialChange) error {
	hasPassword := false
	err := b.Configs.Update(ctx, znode.UserConfig(znode.EntityName{Name: user}), false, func(stored dynconfig.Config) (map[string]string, error) {
		err := applyCredentialChanges(stored.Props, changes)
		hasPassword = slices.ContainsFunc(security.SCRAMs, func(m *security.SCRAM) bool { return stored.Props[m.Name] != "" })
		return stored.Props, err
	})
	if err != nil || hasPassword {
		return err
	}
	return b.Revocations.RevokeDeleted(ctx, user)
}

func applyCredentialChanges(stored map[string]string, changes []credentialChange) error {
	for _, c := range changes {
		if c.credential != nil {
			stored[c.mechanism.Name] = c.credential.String()
			continue
		}
		if _, there := stored[c.mechanism.Name]; !there {
			return reject(wire.ResourceNotFound, "Attempt to delete a user credential that does not exist")
		}
		delete(stored, c.mechanism.Name)
	}
	return nil
}
