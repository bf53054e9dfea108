package keeper

import (
	"crypto/sha1"
	"encoding/base64"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/zk/jute"
)

// A nil ACL stands for world:anyone with every permission, which nearly every
// node has.

// maxExpandedACL bounds the encoded size that the "auth" entries of a request
// expand to, since each is multiplied by the connection's identities.
const maxExpandedACL = 1 << 20

// fixACL returns the ACL that a create or setACL stores: without duplicates,
// "auth" replaced by the authenticated identities of the connection
// (PrepRequestProcessor.fixupACL). It adds the size of the replacements to expanded.
func fixACL(acl []jute.ACL, auth []jute.ID, expanded *int) ([]jute.ACL, jute.Error) {
	var fixed []jute.ACL
	seen := map[jute.ACL]struct{}{}
	for _, a := range acl {
		if _, duplicate := seen[a]; duplicate {
			continue
		}
		seen[a] = struct{}{}

		switch a.ID.Scheme {
		case "world":
			if a.ID.ID != "anyone" {
				return nil, jute.ErrInvalidACL
			}
			fixed = append(fixed, a)
		case "auth":
			before := len(fixed)
			for _, id := range auth {
				if id.Scheme != "ip" && id != superID { // an address alone does not authenticate
					fixed = append(fixed, jute.ACL{Perms: a.Perms, ID: id})
					*expanded += 12 + len(id.Scheme) + len(id.ID)
				}
			}
			if len(fixed) == before || *expanded > maxExpandedACL {
				return nil, jute.ErrInvalidACL
			}
		case "digest":
			if !validDigest(a.ID.ID) {
				return nil, jute.ErrInvalidACL
			}
			fixed = append(fixed, a)
		case "sasl", "x509":
			if a.ID.Scheme == "x509" && !strings.Contains(a.ID.ID, "=") { // no distinguished name
				return nil, jute.ErrInvalidACL
			}
			fixed = append(fixed, a)
		case "ip":
			if _, ok := parseIP(a.ID.ID); !ok {
				return nil, jute.ErrInvalidACL
			}
			fixed = append(fixed, a)
		default:
			return nil, jute.ErrInvalidACL
		}
	}

	if len(fixed) == 0 {
		return nil, jute.ErrInvalidACL
	}

	// A nil ACL stands for the open one.
	if slices.Equal(fixed, jute.WorldACL()) {
		return nil, jute.OK
	}
	return fixed, jute.OK
}

// superID is the identity of a connection that authenticated as the super user
// (DigestAuthenticationProvider.superDigest). It bypasses all ACLs.
var superID = jute.ID{Scheme: "super"}

// saslSuperID matches every sasl entry, as in ZooKeeper.
var saslSuperID = jute.ID{Scheme: "sasl", ID: "super"}

// allowed reports whether one of the identities has one of the permissions
// (ZooKeeperServer.checkACL).
func allowed(acl []jute.ACL, perm int32, auth []jute.ID) bool {
	if len(acl) == 0 || slices.Contains(auth, superID) {
		return true
	}
	for _, a := range acl {
		if a.Perms&perm == 0 {
			continue
		}
		if a.ID.Scheme == "world" && a.ID.ID == "anyone" {
			return true
		}
		for _, id := range auth {
			if id.Scheme != a.ID.Scheme {
				continue
			}
			if id == a.ID || id == saslSuperID || id.Scheme == "ip" && matchIP(id.ID, a.ID.ID) {
				return true
			}
		}
	}
	return false
}

// aclCheck identifies a stored ACL, which is immutable, and a permission.
type aclCheck struct {
	first *jute.ACL
	perm  int32
}

// may is allowed for the connection's identities. A long ACL is checked in linear
// time and once per request, because a request can name its node many times.
func (cl *client) may(acl []jute.ACL, perm int32) bool {
	const cheap = 64 // comparisons
	if len(acl)*len(cl.auth) <= cheap {
		return allowed(acl, perm, cl.auth)
	}
	key := aclCheck{&acl[0], perm}
	verdict, known := cl.verdicts[key]
	if known {
		return verdict
	}
	exact := make(map[jute.ID]bool, len(cl.auth))
	var wildcards []jute.ID // match entries other than themselves
	for _, id := range cl.auth {
		exact[id] = true
		if id.Scheme == "ip" || id == superID || id == saslSuperID {
			wildcards = append(wildcards, id)
		}
	}
	verdict = allowed(acl, perm, wildcards) || slices.ContainsFunc(acl, func(a jute.ACL) bool { return a.Perms&perm != 0 && exact[a.ID] })
	if cl.verdicts == nil {
		cl.verdicts = map[aclCheck]bool{}
	}
	cl.verdicts[key] = verdict
	return verdict
}

// aclOf returns an ACL as it is shown to clients.
func aclOf(acl []jute.ACL) []jute.ACL {
	if acl == nil {
		return jute.WorldACL()
	}
	return acl
}

// hideDigests masks the password hashes, for clients that may read the node but not
// administer it.
func hideDigests(acl []jute.ACL) []jute.ACL {
	acl = slices.Clone(acl)
	for i, a := range acl {
		if user, _, ok := strings.Cut(a.ID.ID, ":"); ok && a.ID.Scheme == "digest" {
			acl[i].ID.ID = user + ":x"
		}
	}
	return acl
}

// digestID returns the identity of "user:password"
// (DigestAuthenticationProvider.generateDigest).
func digestID(auth []byte) jute.ID {
	user, _, _ := strings.Cut(string(auth), ":")
	sum := sha1.Sum(auth)
	return jute.ID{Scheme: "digest", ID: user + ":" + base64.StdEncoding.EncodeToString(sum[:])}
}

// validDigest counts the parts as Java's String.split does: empty ones at the
// end are dropped.
func validDigest(id string) bool {
	id = strings.TrimRight(id, ":")
	return strings.Count(id, ":") == 1
}

// parseIP parses an IPv4 address or prefix of ZooKeeper's ip scheme, such as
// "10.0.0.0/8".
func parseIP(s string) (netip.Prefix, bool) {
	addr, length, cut := strings.Cut(s, "/")
	parts := strings.Split(addr, ".")
	if len(parts) != 4 {
		return netip.Prefix{}, false
	}
	var b [4]byte
	for i, p := range parts {
		v, err := strconv.Atoi(p)
		if err != nil || v < 0 || v > 255 {
			return netip.Prefix{}, false
		}
		b[i] = byte(v)
	}
	bits := 32
	if cut {
		var err error
		if bits, err = strconv.Atoi(length); err != nil || bits < 0 || bits > 32 {
			return netip.Prefix{}, false
		}
	}
	return netip.PrefixFrom(netip.AddrFrom4(b), bits), true
}

func matchIP(addr, expression string) bool {
	prefix, ok := parseIP(expression)
	if !ok {
		return false
	}
	a, err := netip.ParseAddr(addr)
	return err == nil && prefix.Contains(a.Unmap())
}
