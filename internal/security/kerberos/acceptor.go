package kerberos

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/security/jaas"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// The checksum of a GSS authenticator (RFC 4121, section 4.1.1) is
//
//	length of bindings (4, little-endian) | bindings (16) | flags (4, little-endian)
const (
	checksumSize  = 24
	checksumFlags = 20
)

// Acceptor verifies tickets for one service principal. It never contacts the KDC.
type Acceptor struct {
	// DefaultRealm is default_realm of krb5.conf.
	DefaultRealm string

	service identity
	initial *keytab.Keytab // used while the file cannot be read
	etypes  []int32        // permitted
	skew    time.Duration
	replays *ReplayCache
}

// NewAcceptor reads the keytab of a Krb5LoginModule entry.
func NewAcceptor(e jaas.Entry, o Options, replays *ReplayCache) (*Acceptor, error) {
	if !e.Bool("useKeyTab") {
		return nil, errors.New("the Krb5LoginModule entry of a server needs useKeyTab=true")
	}
	c, err := o.loadConfig()
	if err != nil {
		return nil, err
	}
	a := &Acceptor{DefaultRealm: c.LibDefaults.DefaultRealm, skew: c.LibDefaults.Clockskew, etypes: c.permitted, replays: replays}
	if len(a.etypes) == 0 {
		return nil, errors.New("krb5.conf: permitted_enctypes lists no usable encryption type; those other than AES need allow_weak_crypto")
	}
	if a.service, err = newIdentity(e, c); err != nil {
		return nil, err
	}
	if a.initial, _, err = a.service.keys(); err != nil {
		return nil, err
	}
	return a, nil
}

// Exchange is the server's side of one authentication.
type Exchange struct {
	a       *Acceptor
	context securityContext
	client  string // set once the ticket is verified
	offered bool   // the security layers have been sent
}

// Start begins an authentication.
func (a *Acceptor) Start() *Exchange { return &Exchange{a: a} }

// Next takes the client's next token. It returns either a challenge or, at the
// end, the client's principal. An authorization id is ignored, as in Kafka.
func (x *Exchange) Next(token []byte, now time.Time) (challenge []byte, principal string, err error) {
	defer contain(&err)
	if x.offered {
		if err := x.context.verifyLayers(token); err != nil {
			return nil, "", err
		}
		return nil, x.client, nil
	}
	if x.client == "" {
		r, client, err := x.a.verify(token, now)
		if err != nil {
			return nil, "", err
		}
		x.client = client
		x.context = securityContext{key: r.Ticket.DecryptedEncPart.Key, sequence: uint32(r.Authenticator.SeqNumber), acceptor: true}
		if len(r.Authenticator.SubKey.KeyValue) > 0 {
			x.context.key = r.Authenticator.SubKey
		}
		if r.Authenticator.Cksum.Checksum[checksumFlags]&gssapi.ContextFlagMutual != 0 {
			challenge, err = reply(r)
			return challenge, "", err
		}
	}
	x.offered = true
	challenge, err = x.context.wrap(noSecurityLayer)
	return challenge, "", err
}

// verify makes the checks of RFC 4120, section 3.2.3.
func (a *Acceptor) verify(token []byte, now time.Time) (r messages.APReq, client string, err error) {
	message, err := parseRequestToken(token)
	if err != nil {
		return r, "", err
	}
	if r.Unmarshal(message) != nil {
		return r, "", errors.New("malformed Kerberos AP-REQ")
	}

	for _, etype := range []int32{r.Ticket.EncPart.EType, r.EncryptedAuthenticator.EType} {
		if !slices.Contains(a.etypes, etype) {
			return r, "", fmt.Errorf("krb5.conf does not permit encryption type %d; see permitted_enctypes and allow_weak_crypto", etype)
		}
	}
	if err := a.decrypt(&r); err != nil {
		return r, "", err
	}

	ticket, auth := &r.Ticket.DecryptedEncPart, &r.Authenticator
	client = identity{name: ticket.CName, realm: ticket.CRealm}.String()
	switch {
	case strings.ContainsAny(strings.Join(ticket.CName.NameString, ""), "/@"):
		err = errors.New("a name component contains / or @")
	case !auth.CName.Equal(ticket.CName) || auth.CRealm != ticket.CRealm:
		err = errors.New("the authenticator names another client")
	case auth.Cksum.CksumType != chksumtype.GSSAPI || len(auth.Cksum.Checksum) < checksumSize:
		err = errors.New("the authenticator has no GSSAPI checksum")
	case ticket.StartTime.Sub(now) > a.skew || types.IsFlagSet(&ticket.Flags, flags.Invalid):
		err = errors.New("not yet valid")
	case now.Sub(ticket.EndTime) > a.skew:
		err = fmt.Errorf("expired at %s", ticket.EndTime.Format(time.RFC3339))
	case now.Sub(auth.CTime).Abs() > a.skew:
		err = fmt.Errorf("clock skew exceeds %v", a.skew)
	case !a.replays.add(r.EncryptedAuthenticator.Cipher, auth.CTime, now.Add(-a.skew)):
		err = errors.New("the request is a replay")
	}
	if err != nil {
		return r, "", fmt.Errorf("ticket of %s: %w", client, err)
	}
	return r, client, nil
}

func (a *Acceptor) decrypt(r *messages.APReq) error {
	keys, _, err := a.service.keys() // each time, so that keys rotate without a restart
	if err != nil {
		keys = a.initial
	}
	for _, e := range keys.Entries { // key versions often disagree with Active Directory's
		if e.Principal.String() == a.service.String() && e.Key.KeyType == r.Ticket.EncPart.EType && r.Ticket.Decrypt(e.Key) == nil {
			r.Ticket.SName = a.service.name // it is not protected, yet selects the key usage
			return r.DecryptAuthenticator(r.Ticket.DecryptedEncPart.Key)
		}
	}
	return fmt.Errorf("no key of %s in %s decrypts the ticket for %.200q (key version %d, encryption type %d)", a.service, a.service.keytab,
		identity{name: r.Ticket.SName, realm: r.Ticket.Realm}, r.Ticket.EncPart.KVNO, r.Ticket.EncPart.EType)
}

// reply returns the AP-REP for a client that asked for mutual authentication.
func reply(r messages.APReq) ([]byte, error) {
	auth := r.Authenticator
	part, err := asn1.Marshal(messages.EncAPRepPart{CTime: auth.CTime, Cusec: auth.Cusec, SequenceNumber: auth.SeqNumber})
	if err != nil {
		return nil, err
	}
	sealed, err := crypto.GetEncryptedData(asn1tools.AddASNAppTag(part, asnAppTag.EncAPRepPart), r.Ticket.DecryptedEncPart.Key, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	message, err := asn1.Marshal(messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: sealed})
	if err != nil {
		return nil, err
	}
	return contextToken(replyID, asn1tools.AddASNAppTag(message, asnAppTag.APREP))
}
