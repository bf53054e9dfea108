package kerberos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"barnabas/internal/security/jaas"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/twmb/franz-go/pkg/sasl"
)

// lookupTimeout bounds the search for a service's host name.
const lookupTimeout = 10 * time.Second

// Client obtains service tickets with a keytab or from a ticket cache. It is safe
// for concurrent use.
type Client struct {
	o      Options
	user   identity // zero if the ticket cache decides
	ccache string   // path of the ticket cache; "" with a keytab

	principal string // of user or of the ticket cache
	tickets   *Tickets
}

type ticket struct {
	messages.Ticket
	client  identity
	key     types.EncryptionKey
	expires time.Time
}

// NewClient checks a Krb5LoginModule entry and its files, without network access.
func NewClient(e jaas.Entry, o Options) (*Client, error) {
	conf, err := o.loadConfig()
	if err != nil {
		return nil, err
	}

	c := &Client{o: o, tickets: o.Tickets}
	if c.tickets == nil {
		c.tickets = NewTickets(slog.New(slog.DiscardHandler))
	}
	if e.Options["principal"] != "" || !e.Bool("useTicketCache") {
		if c.user, err = newIdentity(e, conf); err != nil {
			return nil, err
		}
	}

	c.principal = c.user.String()
	err = errors.New("the Krb5LoginModule entry needs useKeyTab=true or useTicketCache=true")
	if e.Bool("useKeyTab") {
		_, _, err = c.user.keys()
	}
	if err != nil && e.Bool("useTicketCache") {
		c.ccache = filePath(cmp.Or(e.Options["ticketCache"], os.Getenv("KRB5CCNAME"), fmt.Sprint("/tmp/krb5cc_", os.Getuid())))
		var tgt ticket
		_, tgt, err = c.loginFromCache(conf)
		c.principal = tgt.client.String()
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

func ticketGrantingService(realm string) types.PrincipalName {
	return types.NewPrincipalName(nametype.KRB_NT_SRV_INST, "krbtgt/"+realm)
}

func (c *Client) loginFromCache(conf settings) (_ *client.Client, tgt ticket, err error) {
	defer contain(&err)
	cache, err := credentials.LoadCCache(c.ccache)
	if err != nil {
		return nil, tgt, fmt.Errorf("ticket cache: %w; run kinit with a FILE: cache", hidePath(err, "ticketCache or KRB5CCNAME"))
	}
	tgt.client = identity{name: cache.GetClientPrincipalName(), realm: cache.GetClientRealm()}
	if c.user.realm != "" && c.user.String() != tgt.client.String() {
		return nil, tgt, fmt.Errorf("ticket cache %s belongs to %s, not to the option principal", c.ccache, tgt.client)
	}
	entry, ok := cache.GetEntry(ticketGrantingService(tgt.client.realm))
	if !ok || time.Now().After(entry.EndTime) || tgt.Unmarshal(entry.Ticket) != nil {
		return nil, tgt, fmt.Errorf("ticket cache %s has no valid ticket-granting ticket; run kinit", c.ccache)
	}
	tgt.key = entry.Key
	kdc, err := client.NewFromCCache(cache, conf.Config)
	return kdc, tgt, err
}

// login returns a ticket-granting ticket. It avoids gokrb5's Login, which starts
// a renewal goroutine.
func (c *Client) login(conf settings) (*client.Client, ticket, error) {
	if c.ccache != "" {
		return c.loginFromCache(conf)
	}

	keys, etypes, err := c.user.keys()
	if err != nil {
		return nil, ticket{}, err
	}
	wanted := &conf.LibDefaults.DefaultTktEnctypeIDs
	*wanted = slices.DeleteFunc(*wanted, func(t int32) bool { return !slices.Contains(etypes, t) })
	if len(*wanted) == 0 {
		return nil, ticket{}, fmt.Errorf("login as %s: the keytab has no key of an encryption type in default_tkt_enctypes or permitted_enctypes", c.user)
	}

	kdc := client.NewWithKeytab(c.user.name.PrincipalNameString(), c.user.realm, keys, conf.Config, client.DisablePAFXFAST(true))
	request, err := messages.NewASReqForTGT(c.user.realm, conf.Config, c.user.name)
	if err != nil {
		return nil, ticket{}, err
	}

	for i, e := range keys.Entries { // gokrb5 takes the latest key, Java the highest version
		keys.Entries[i].Timestamp = time.Unix(int64(e.KVNO), 0)
	}
	r, err := kdc.ASExchange(c.user.realm, request, 0)
	if version, ok := missingKeyVersion(err); ok {
		// Keytabs for Active Directory often have other key versions than the KDC.
		// Java then uses the highest.
		for i := range keys.Entries {
			keys.Entries[i].KVNO = version
		}
		r, err = kdc.ASExchange(c.user.realm, request, 0)
	}
	if err != nil {
		return nil, ticket{}, fmt.Errorf("login as %s: %w", c.user, err)
	}
	return kdc, ticket{Ticket: r.Ticket, client: c.user, key: r.DecryptedEncPart.Key}, nil
}

// missingKeyVersion returns the key version that gokrb5 failed to find in a keytab.
func missingKeyVersion(err error) (version uint32, ok bool) {
	if err == nil || !strings.Contains(err.Error(), "matching key not found in keytab") {
		return 0, false
	}
	_, text, _ := strings.Cut(err.Error(), " kvno: ")
	_, err = fmt.Sscan(text, &version)
	return version, err == nil
}

// fetch asks the KDC for a service ticket. It rereads every file.
func (c *Client) fetch(service, host string) (t ticket, err error) {
	defer contain(&err)
	conf, err := c.o.loadConfig()
	if err != nil {
		return t, err
	}
	kdc, t, err := c.login(conf)
	if err != nil {
		return t, err
	}
	defer kdc.Destroy()

	exchange := func(name types.PrincipalName, realm string) error {
		r, err := requestTicket(kdc, t, name, realm)
		if err != nil {
			return fmt.Errorf("ticket for %s: %w", identity{name: name, realm: realm}, err)
		}
		t.Ticket, t.key, t.expires = r.Ticket, r.DecryptedEncPart.Key, r.DecryptedEncPart.EndTime
		return nil
	}

	realm := cmp.Or(conf.ResolveRealm(host), conf.LibDefaults.DefaultRealm, t.client.realm)
	issuer := t.client.realm
	for _, next := range conf.path(issuer, realm) {
		if err := exchange(ticketGrantingService(next), issuer); err != nil {
			return t, err
		}
		issuer = next
	}
	err = exchange(types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, service+"/"+host), realm)
	return t, err
}

// requestTicket asks a realm's KDC for a ticket. gokrb5 takes the client's realm from
// the ticket-granting ticket, which is wrong from the third realm of a path on. So it
// gets a ticket with the client's realm, and the issuer is restored in its request.
func requestTicket(kdc *client.Client, t ticket, name types.PrincipalName, realm string) (r messages.TGSRep, err error) {
	relabeled := t.Ticket
	relabeled.Realm = t.client.realm
	request, err := messages.NewTGSReq(kdc.Credentials.CName(), realm, kdc.Config, relabeled, t.key, name, false)
	if err != nil {
		return r, err
	}
	var proof messages.APReq
	if err = proof.Unmarshal(request.PAData[0].PADataValue); err != nil {
		return r, err
	}
	proof.Ticket = t.Ticket
	if request.PAData[0].PADataValue, err = proof.Marshal(); err != nil {
		return r, err
	}
	_, r, err = kdc.TGSExchange(request, realm, t.Ticket, t.key, 0)
	return r, err
}

// canonicalHost returns the host of a service principal as Java finds it: an
// address is resolved to a name, and a short name is completed.
func canonicalHost(ctx context.Context, host string) string {
	if net.ParseIP(host) != nil {
		if names, _ := net.DefaultResolver.LookupAddr(ctx, host); len(names) > 0 {
			host = names[0]
		}
	} else if !strings.Contains(host, ".") && host != "localhost" {
		if name, _ := net.DefaultResolver.LookupCNAME(ctx, host); strings.HasPrefix(name, host+".") {
			host = name
		}
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// Mechanism authenticates to service/HOST, where HOST is that of each connection.
// Its session is done after one challenge, with a last token that must be sent.
func (c *Client) Mechanism(service string) sasl.Mechanism { return mechanism{c, service} }

type mechanism struct {
	c       *Client
	service string
}

func (mechanism) Name() string { return "GSSAPI" }

func (m mechanism) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	key, fetch := m.ticketFor(address)
	t, err := m.c.tickets.get(ctx, key, fetch)
	if err != nil {
		return nil, nil, fmt.Errorf("kerberos: %w", err)
	}
	return t.initiate()
}

// Prefetch gets or refreshes the ticket for an address, and does not wait for it.
func (m mechanism) Prefetch(address string) { m.c.tickets.prefetch(m.ticketFor(address)) }

// Rejected replaces the ticket for an address whose server has rejected a login.
func (m mechanism) Rejected(address string, cause error) {
	key, fetch := m.ticketFor(address)
	m.c.tickets.rejected(key, fetch, cause)
}

// ticketFor returns the key of the ticket for a host, which may have a port, and the function that gets one.
func (m mechanism) ticketFor(host string) (ticketKey, fetchFunc) {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}

	return ticketKey{m.c.principal, m.service, host}, func() (ticket, error) {
		// Several connections share the request, so none of their contexts may end it.
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		return m.c.fetch(m.service, canonicalHost(ctx, host))
	}
}

func (t ticket) initiate() (sasl.Session, []byte, error) {
	auth, err := types.NewAuthenticator(t.client.realm, t.client.name)
	if err != nil {
		return nil, nil, err
	}
	// The server proves itself by signing its challenge with this fresh key.
	if err := auth.GenerateSeqNumberAndSubKey(t.key.KeyType, len(t.key.KeyValue)); err != nil {
		return nil, nil, err
	}
	checksum := [checksumSize]byte{0: 16, checksumFlags: gssapi.ContextFlagInteg}
	auth.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: checksum[:]}
	request, err := messages.NewAPReq(t.Ticket, t.key, auth)
	if err != nil {
		return nil, nil, err
	}
	message, err := request.Marshal()
	if err != nil {
		return nil, nil, err
	}
	token, err := contextToken(requestID, message)
	return session{securityContext{key: auth.SubKey, sequence: uint32(auth.SeqNumber)}, t.client.String()}, token, err
}

type session struct {
	securityContext
	principal string
}

func (s session) Challenge(offer []byte) (bool, []byte, error) {
	if err := s.verifyLayers(offer); err != nil {
		return false, nil, err
	}
	token, err := s.wrap(noSecurityLayer + s.principal) // ZooKeeper needs the authorization id
	return err == nil, token, err
}
