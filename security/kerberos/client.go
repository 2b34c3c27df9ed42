//go:build !weir_lean

package kerberos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/client"
	"github.com/oiweiwei/gokrb5.fork/v9/config"
	"github.com/oiweiwei/gokrb5.fork/v9/credentials"
	"github.com/oiweiwei/gokrb5.fork/v9/gssapi"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/chksumtype"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/krberror"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"weir/security"
)

// dialTimeout is how long a client waits for a connection to one KDC.
const dialTimeout = 3 * time.Second

// Client gets tickets from a KDC, and logs in to brokers with them. It implements
// security.Mechanism, and is safe for concurrent use.
type Client struct {
	service string // the first part of the brokers' principals
	realms  *config.Config
	cache   string // the path of the ticket cache, or "" for a keytab

	lock    sync.Mutex // held while tickets are requested
	read    time.Time  // when the ticket cache was changed
	tickets *client.Client
}

// NewClient reads sasl.kerberos.service.name and the options of the login module. It requests no
// ticket yet.
func NewClient(c Config) (*Client, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	out := &Client{service: c.option("serviceName")}
	if name, _ := c.Get("sasl.kerberos.service.name"); name != "" {
		if out.service != "" && out.service != name {
			return nil, fmt.Errorf("sasl.kerberos.service.name=%s, and the option serviceName of the login "+
				"module is %s: remove one", name, out.service)
		}
		out.service = name
	}
	if out.service == "" {
		return nil, errors.New("sasl.kerberos.service.name is not set: set it to the first part of the " +
			"brokers' principals, which is usually kafka")
	}
	var err error
	if out.realms, err = c.readRealms(); err != nil {
		return nil, err
	}
	if c.isOn("useKeyTab") {
		return out, out.openKeytab(&c)
	}
	if !c.isOn("useTicketCache") {
		return nil, errors.New("the login module has neither useKeyTab=true nor useTicketCache=true, and " +
			"prompting for a password is not supported")
	}
	out.cache = ticketCache(&c)
	return out, out.readCache()
}

func (c *Client) openKeytab(from *Config) error {
	user, realm := splitPrincipal(from.option("principal"), c.realms)
	if user == "" || user == "*" {
		return errors.New("the login module has no principal: set it to a principal in the keytab")
	}
	keys, err := keytab.Load(from.keytabPath())
	if err != nil {
		return fmt.Errorf("keytab: %w", err)
	}
	c.tickets = client.NewWithKeytab(user, realm, keys, c.realms, options()...)
	return nil
}

func options() []func(*client.Settings) {
	return []func(*client.Settings){
		client.DisablePAFXFAST(true), // Active Directory refuses it
		client.Dialer(&net.Dialer{Timeout: dialTimeout}),
	}
}

// ticketCache returns the path of the file that kinit writes.
func ticketCache(c *Config) string {
	path := c.option("ticketCache")
	if path == "" {
		path = os.Getenv("KRB5CCNAME")
	}
	if path == "" {
		path = "/tmp/krb5cc_" + strconv.Itoa(os.Getuid())
	}
	return strings.TrimPrefix(path, "FILE:")
}

// readCache reads the ticket cache if kinit has changed it. The caller holds c.lock, or has just
// made c.
func (c *Client) readCache() error {
	info, err := os.Stat(c.cache)
	if err != nil {
		return fmt.Errorf("the ticket cache: %w; create it with kinit", err)
	}
	if c.tickets != nil && info.ModTime().Equal(c.read) {
		return nil
	}
	stored, err := credentials.LoadCCache(c.cache)
	if err != nil {
		return fmt.Errorf("the ticket cache %s: %w", c.cache, err)
	}
	tickets, err := client.NewFromCCache(stored, c.realms, options()...)
	if err != nil {
		return fmt.Errorf("the ticket cache %s: %w", c.cache, err)
	}
	c.tickets, c.read = tickets, info.ModTime()
	return nil
}

// Name implements security.Mechanism.
func (*Client) Name() string { return Mechanism }

// Prepare gets the ticket that all logins need.
func (c *Client) Prepare(ctx context.Context) error {
	return c.requestTicket(ctx, func() error { return c.tickets.AffirmLogin() })
}

// Authenticate implements security.Mechanism.
func (c *Client) Authenticate(ctx context.Context, address string) (security.Conversation, []byte, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	name := c.service + "/" + hostName(ctx, host)
	var l *conversation
	var first []byte
	err = c.requestTicket(ctx, func() error {
		ticket, key, err := c.tickets.GetServiceTicket(name)
		if err != nil {
			return fmt.Errorf("no ticket for %s: %w", name, err)
		}
		l, first, err = begin(c.tickets.Credentials, ticket, key)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return l, first, nil
}

// hostName returns the name in the principal of a broker. As in Kafka, it is the name of the
// address if the client knows only that, and the long form of a short name: kafka1.example.com for
// kafka1.
func hostName(ctx context.Context, host string) string {
	host = strings.TrimSuffix(host, ".")
	if net.ParseIP(host) != nil {
		if name := nameOfAddress(ctx, host); name != "" {
			return name
		}
		return host
	}
	if strings.Contains(host, ".") {
		return host
	}
	addresses, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil || len(addresses) == 0 {
		return host
	}
	return chooseName(host, nameOfAddress(ctx, addresses[0]))
}

// chooseName returns the canonical name of a host if it is the long form of a short one.
func chooseName(short, canonical string) string {
	if strings.HasPrefix(strings.ToLower(canonical), strings.ToLower(short)+".") {
		return canonical
	}
	return short
}

// nameOfAddress returns the first name of an IP address, or "".
func nameOfAddress(ctx context.Context, address string) string {
	names, err := net.DefaultResolver.LookupAddr(ctx, address)
	if err != nil || len(names) == 0 {
		return ""
	}
	return strings.TrimSuffix(names[0], ".")
}

// requestTicket calls a function that may ask a KDC for tickets, and waits for it until ctx is
// done. The library has limits of its own, but no context. The text is all that is left of an
// error: callers must not take an error of the KDC for one of their own connection.
func (c *Client) requestTicket(ctx context.Context, f func() error) error {
	result := make(chan error, 1)
	go func() {
		c.lock.Lock()
		defer c.lock.Unlock()
		err := error(nil)
		if c.cache != "" {
			err = c.readCache()
		}
		if err == nil {
			err = f()
		}
		result <- err
	}()
	select {
	case err := <-result:
		return c.shorten(err)
	case <-ctx.Done():
		return fmt.Errorf("timed out waiting for a Kerberos ticket: %w", context.Cause(ctx))
	}
}

// shorten returns an error with the part of the library's text that helps an operator.
func (c *Client) shorten(err error) error {
	if err == nil {
		return nil
	}
	text := strings.ReplaceAll(err.Error(), "\n", " ")
	if strings.Contains(text, krberror.NetworkingError) {
		realm := c.tickets.Credentials.Realm()
		if _, all, lookup := c.realms.GetKDCs(realm, true); lookup == nil {
			return fmt.Errorf("cannot authenticate with Kerberos: no KDC of %s responds at %s", realm,
				strings.Join(slices.Sorted(maps.Values(all)), ", "))
		}
	}
	if _, refusal, ok := strings.Cut(text, "KRB Error: "); ok {
		text = "the KDC returned " + refusal
	}
	return errors.New("Kerberos: " + text)
}

// conversation is one login.
type conversation struct {
	key      types.EncryptionKey
	sequence int64
}

// begin makes the first token, with the ticket for a broker.
func begin(
	who *credentials.Credentials, ticket messages.Ticket, key types.EncryptionKey,
) (*conversation, []byte, error) {
	if err := checkKey(key); err != nil {
		return nil, nil, err
	}
	a, err := types.NewAuthenticator(who.Domain(), who.CName())
	if err != nil {
		return nil, nil, err
	}
	// Without the flag for mutual authentication, the broker proves itself with the signature of
	// its next message. That saves a round trip.
	sum := make([]byte, 24)
	sum[0] = 16 // the length of the channel bindings, which are empty
	sum[20] = gssapi.ContextFlagInteg | gssapi.ContextFlagConf
	a.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: sum}
	q, err := messages.NewAPReq(ticket, key, a)
	if err != nil {
		return nil, nil, err
	}
	message, err := q.Marshal()
	if err != nil {
		return nil, nil, err
	}
	first, err := frame(requestID, message)
	return &conversation{key, a.SeqNumber}, first, err
}

// Challenge implements security.Conversation. The broker's only message offers security layers.
func (c *conversation) Challenge(answer []byte) (done bool, token []byte, err error) {
	offer, err := unwrap(answer, c.key, true)
	if err != nil {
		return false, nil, err
	}
	if len(offer) < len(layers) || offer[0]&onlyAuthentication == 0 {
		return false, nil, errors.New("the broker wants to encrypt messages with Kerberos")
	}
	token, err = wrap(layers, c.key, c.sequence, false)
	return true, token, err
}
