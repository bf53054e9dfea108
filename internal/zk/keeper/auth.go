package keeper

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper/digestmd5"
)

// Authentication configures SASL and the treatment of identities.
type Authentication struct {
	// Passwords of the SASL DIGEST-MD5 users; nil disables SASL.
	Passwords map[string]string
	// RequiredSchemes, if not empty, closes every connection that sends a request
	// without an identity of one of these schemes.
	RequiredSchemes []string
	// SuperUsers bypass all ACLs.
	SuperUsers []jute.ID
}

// maxIdentities bounds the state that a connection can add with auth requests.
const maxIdentities = 1024

// unauthenticatedBytes bounds a frame, and the identities, of a connection that has yet to
// meet RequiredSchemes. It can send only auth and SASL requests, which are small.
const unauthenticatedBytes = 8 << 10

// authFailure is logged by the Server.
type authFailure struct {
	client, user string
	err          error
}

// identify adds an identity to a connection.
func (c *core) identify(cl *client, id jute.ID) {
	if id != superID && slices.Contains(cl.rules.SuperUsers, id) {
		c.identify(cl, superID)
	}
	if !slices.Contains(cl.auth, id) {
		cl.auth, cl.verdicts = append(cl.auth, id), nil
		cl.retained += len(id.ID)
	}
}

func (cl *client) hasScheme(scheme string) bool {
	return slices.ContainsFunc(cl.auth, func(id jute.ID) bool { return id.Scheme == scheme })
}

// authenticated reports whether a connection meets RequiredSchemes.
func (cl *client) authenticated() bool {
	required := cl.rules.RequiredSchemes
	return len(required) == 0 || cl.owner || slices.ContainsFunc(required, cl.hasScheme)
}

// hasRoomFor reports whether a connection may add the identity in an auth request.
func (cl *client) hasRoomFor(auth []byte) bool {
	return len(cl.auth) < maxIdentities && (cl.authenticated() || cl.retained+len(auth) <= unauthenticatedBytes)
}

// admit enforces RequiredSchemes and reports whether the request may proceed.
func (c *core) admit(r *request) bool {
	if r.op == jute.OpAuth || r.op == jute.OpSASL || r.client.authenticated() {
		return true
	}
	c.rejectClient(r, jute.ErrSessionClosedRequireSASLAuth, nil, "", errors.New("authentication is required"))
	return false
}

func (c *core) rejectClient(r *request, code jute.Error, body jute.Record, user string, err error) {
	c.stats.authFailed++
	c.authFailures = append(c.authFailures, authFailure{r.client.addr, user, err})
	c.send(r.client, &jute.ReplyHeader{Xid: r.xid, Err: code}, body)
	c.close(r.client)
}

// authenticate handles an auth request ahead of the session's queue, because it
// changes what later requests may do.
func (c *core) authenticate(r *request) {
	a, ok := r.body.(*jute.AuthPacket)
	switch {
	case !ok || r.bad:
		c.close(r.client)
		return
	case !r.client.hasRoomFor(a.Auth):
		c.rejectClient(r, jute.ErrAuthFailed, nil, "", errors.New("too many or too long identities"))
		return
	case a.Scheme == "digest" && a.Auth != nil:
		c.identify(r.client, digestID(a.Auth))
	case (a.Scheme == "ip" || a.Scheme == "x509") && r.client.hasScheme(a.Scheme): // known since it connected
	default:
		c.rejectClient(r, jute.ErrAuthFailed, nil, "", errors.New("unsupported scheme or invalid auth data"))
		return
	}
	c.send(r.client, &jute.ReplyHeader{Xid: r.xid})
}

// sasl handles one step of a DIGEST-MD5 exchange. Without a SASL configuration
// the response is a null token, as ZooKeeper's is.
func (c *core) sasl(r *request) {
	cl := r.client
	in, ok := r.body.(*jute.SASLToken)
	if !ok || r.bad || in.Token == nil {
		c.close(cl)
		return
	}

	var out jute.SASLToken
	var user string
	var err error
	switch {
	case cl.rules.Secrets == nil:
	case cl.hasScheme("sasl"):
		err = errors.New("already authenticated")
	case cl.nonce == "" && len(in.Token) > 0:
		err = errors.New("unsupported SASL mechanism; only DIGEST-MD5 is accepted")
	case cl.nonce == "":
		mac := hmac.New(sha256.New, c.nonceKey)
		mac.Write(binary.BigEndian.AppendUint64([]byte("nonce"), uint64(cl.number)))
		cl.nonce = hex.EncodeToString(mac.Sum(nil))
		out.Token = digestmd5.Challenge(cl.nonce)
	default:
		if user, out.Token, err = digestmd5.Verify(cl.nonce, in.Token, cl.rules.Secrets); err == nil {
			c.identify(cl, jute.ID{Scheme: "sasl", ID: user})
		}
	}

	switch {
	case err == nil:
		c.send(cl, &jute.ReplyHeader{Xid: r.xid}, &out)
	case slices.Contains(cl.rules.RequiredSchemes, "sasl"):
		c.rejectClient(r, jute.ErrSessionClosedRequireSASLAuth, &out, user, err)
	default:
		c.rejectClient(r, jute.ErrAuthFailed, &out, user, err)
	}
}
