package console

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"weir/broker/metrics"
	"weir/broker/trace"
	"weir/client"
	"weir/internal/net/httpmemory"
	"weir/internal/report/audit"
	"weir/schema/records"
	"weir/schema/remote"
	"weir/security/web"
	"weir/services/console/openid"
)

// Config says which cluster a console shows.
type Config struct {
	// Client has Kafka's settings for clients, bootstrap.servers among them. If security.protocol
	// asks for a login and sasl.jaas.config is not set, users log in with their own passwords
	// or tokens. schema.registry.url names a schema registry, with which records are decoded.
	Client client.Properties
	// Name is the address that the pages show. By default it is bootstrap.servers.
	Name string
	// Cluster is the name of the cluster in a console for several. All links have it.
	Cluster string
	// URL is where browsers reach the console through a reverse proxy, such as
	// https://example.com/kafka, or only its path. All links begin with that path, and requests may.
	URL string
	// OIDC, if set, logs users in to brokers that accept tokens. It needs a URL with a host.
	OIDC *openid.Provider
	// Gate authenticates users. If it is set, all connections to brokers come from its callers: Dial,
	// DialWith, and the addresses and security configs in Client do not apply.
	Gate *web.Gate
	// Registry reaches the broker's own schema registry as a caller. If it is set, schema.registry.url
	// does not apply.
	Registry func(*web.Caller) http.RoundTripper
	// SchemaFiles has the schemas of topics without a registry, by subject: TOPIC-key or TOPIC-value.
	SchemaFiles map[string]*records.File
	// Audit gets the decisions that the console makes itself. It may be nil.
	Audit *audit.Log
	// Dial replaces how brokers are connected to.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// DialWith returns a Dial that shows the certificate of a user to brokers. If it is not nil,
	// users log in with their certificates.
	DialWith func(tls.Certificate) func(ctx context.Context, network, address string) (net.Conn, error)
	// RegistryLogin makes users log in to the schema registry with the names and passwords that
	// they have for the brokers.
	RegistryLogin bool
	// ReadOnly makes the console refuse to change anything.
	ReadOnly bool
	// Trace returns the requests of the clients with a client.id. It is nil if the console is not
	// part of a broker.
	Trace func(ctx context.Context, client string) (exchanges iter.Seq[trace.Exchange], ok bool)
	// Traffic returns what the broker has done so far. It is nil likewise.
	Traffic func() metrics.Traffic
	Log     *slog.Logger

	schemas          *records.Registry
	schemasTransport http.RoundTripper // nil for the default
}

// Console serves the pages of a cluster.
type Console struct {
	config   Config
	gate     *web.Gate
	pool     *web.Pool[*clients]
	idle     *time.Timer // calls freeMemory
	sessions *sessions
	turns    *turns
	saving   *userLimit // files that are being written
	followed *userLimit // pages that show new records live
	traced   *userLimit
	redriven *userLimit
	sent     sentForms

	downloads downloadOutcomes

	public *url.URL          // Config.URL
	root   string            // how links begin: the prefix, then /clusters/ and the cluster's name if it has one
	linker *strings.Replacer // adds root to the links of a page; nil likewise
	others *Clusters         // of the same console; nil likewise

	searchTime time.Duration // of a page
	mux        *http.ServeMux
	routes     []string
	handler    http.Handler
}

// patience is how long a page waits for brokers.
const patience = 15 * time.Second

//go:embed static
var static embed.FS

//go:embed pages
var pageFiles embed.FS

// New returns a console. It connects to the cluster when the first page is opened.
func New(c Config) (*Console, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Name == "" {
		c.Name = c.Client["bootstrap.servers"]
	}
	public, err := ParseURL(c.URL)
	if err != nil {
		return nil, err
	}
	gate, err := newGate(c)
	if err != nil {
		return nil, err
	}
	c.schemasTransport = remote.NewTransportOrWarn(c.Client, "schema.registry.", c.Log.Warn)
	c.schemas = newRegistry(c)
	if c.OIDC != nil && public.Host == "" {
		return nil, errors.New("OpenID Connect needs the console's URL, with its scheme and host")
	}
	if c.OIDC != nil && !gate.Methods().Token {
		c.Log.Warn("the console does not use OpenID Connect, because its users do not authenticate with OAUTHBEARER")
	}
	s := &Console{config: c, gate: gate, public: public, root: public.Path, turns: newTurns(),
		saving: newUserLimit(savingFiles), followed: newUserLimit(followingPages), traced: newUserLimit(userTraces),
		redriven: newUserLimit(userRedrives), searchTime: searchTime, mux: http.NewServeMux(),
		sessions: newSessions(c.Cluster+c.Name+c.Client["bootstrap.servers"]+c.URL, gate)}
	if c.Cluster != "" {
		s.root += clustersPath + c.Cluster
	}
	if s.root != "" {
		s.linker = newLinker(public.Path, s.root)
	}
	origins := http.NewCrossOriginProtection()
	if public.Host != "" { // a reverse proxy may replace the Host header
		if err := origins.AddTrustedOrigin(public.Scheme + "://" + public.Host); err != nil {
			return nil, err
		}
	}
	s.addRoutes()
	s.handler = origins.Handler(s.mux)
	s.pool = web.NewPool(s.newClients)
	s.idle = time.AfterFunc(idleConsole, s.freeMemory)
	return s, nil
}

// Close ends the sessions and the connections to the cluster.
func (s *Console) Close() {
	s.idle.Stop()
	s.sessions.close()
	s.pool.Close()
}

// ServeHTTP implements http.Handler.
func (s *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	below(s.public.Path, s.root, s.dispatch, w, r)
}

// dispatch serves a request whose path is relative to the root.
func (s *Console) dispatch(w http.ResponseWriter, r *http.Request) {
	setHeaders(w)
	if s.config.ReadOnly && changesCluster(r) {
		s.rejectChange(w, r)
		return
	}
	s.handler.ServeHTTP(w, r)
}

func setHeaders(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; "+
		"connect-src 'self'; "+
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
}

// page is what a template shows.
type page struct {
	Template string // the name of a file in pages, without .html
	Title    string
	Section  string       // the entry of the menu
	Status   int          // 0 is 200
	Notice   string       // what was done before
	Further  string       // the address at which a search goes on by itself, or ""
	Offline  *offlineNote // for a page that does not refresh itself
	Withheld string       // see cluster.withheld
	Data     any
}

// failure is an error with the status of its response.
type failure struct {
	status int
	text   string
}

func (f *failure) Error() string { return f.text }

func notFound(format string, a ...any) error {
	return &failure{http.StatusNotFound, fmt.Sprintf(format, a...)}
}

func isMissing(err error) bool {
	f, ok := errors.AsType[*failure](err)
	return ok && f.status == http.StatusNotFound
}

func invalid(format string, a ...any) error {
	return &failure{http.StatusBadRequest, fmt.Sprintf(format, a...)}
}

// route registers a handler that everybody reaches.
func (s *Console) route(pattern string, handle http.HandlerFunc) {
	s.routes = append(s.routes, pattern)
	s.mux.Handle(pattern, handle)
}

// admit registers a handler that gets the connection with the rights of the user.
func (s *Console) admit(pattern string, handle func(*cluster, http.ResponseWriter, *http.Request)) {
	s.route(pattern, func(w http.ResponseWriter, r *http.Request) {
		k, release, err := s.enter(r)
		if err != nil {
			s.render(w, nil, s.loginPage(r, r.URL.RequestURI(), err))
			return
		}
		defer release()
		handle(k, w, r)
	})
}

// serve is admit with the form of the request, and a timeout.
func (s *Console) serve(pattern string, handle func(*cluster, http.ResponseWriter, *http.Request)) {
	s.admit(pattern, func(k *cluster, w http.ResponseWriter, r *http.Request) {
		if err := readForm(w, r); err != nil {
			s.render(w, k, failed(err))
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), patience)
		defer cancel()
		handle(k, w, r.WithContext(ctx))
	})
}

// page registers a page. Its error is a page too.
func (s *Console) page(pattern string, show func(*cluster, *http.Request) (*page, error)) {
	var expected httpmemory.Expected
	s.serve(pattern, func(k *cluster, w http.ResponseWriter, r *http.Request) {
		defer expected.Learn(r.Context())
		r = k.askFirst(r)
		draw := func() answer {
			err := expected.Reserve(r.Context())
			var p *page
			if err == nil {
				p, err = show(k, r)
			}
			if err != nil {
				p = failed(namePermission(r, err))
				if client.IsOffline(err) {
					p.Offline = k.explainOffline(r.Context())
				}
			}
			p.Notice = cmp.Or(p.Notice, noticeFor(r.URL.Query()["done"]))
			if p.Notice != "" && p.Template == "error" {
				p.Template = "unshown" // the action itself has worked
			}
			p.Withheld = k.withheld(r, p)
			return s.draw(k, p)
		}
		if !refreshes(r) {
			draw().send(w)
			return
		}
		if a, ok := s.turns.refresh(r.Context(), view{k.caller.ID, k.session != nil, r.URL.RequestURI()}, draw); ok {
			a.send(w)
		} else {
			http.Error(w, "Too many pages are open.", http.StatusServiceUnavailable)
		}
	})
}

// failed returns the page for an error.
func failed(err error) *page {
	var f *failure
	if errors.As(err, &f) {
		return &page{Template: "error", Title: http.StatusText(f.status), Status: f.status, Data: safeText(f.text)}
	}
	text := problemOf(err)
	if httpmemory.IsRefusal(err) {
		return &page{Template: "error", Title: "The server is busy", Status: httpmemory.Status(err), Data: text}
	}
	return &page{Template: "error", Title: "The cluster did not respond", Status: http.StatusBadGateway, Data: text}
}

// layout is what the frame around a page shows.
type layout struct {
	*page
	menu
	ReadOnly bool
	Schemas  bool   // the console knows a schema registry
	Server   string // "" if the page belongs to no cluster
	Cluster  string // its name, if the console has several
	Clusters []clusterLink
	Further  string
	User     string // "" if anonymous
	LogIn    bool   // the anonymous user can log in
	LogOut   bool
	Assets   string // changes with the files in static
}

func (s *Console) render(w http.ResponseWriter, k *cluster, p *page) { s.draw(k, p).send(w) }

func (s *Console) draw(k *cluster, p *page) answer {
	if s.config.ReadOnly && onlyChanges[p.Template] {
		p = failed(errReadOnly)
	}
	frame := layout{page: p, ReadOnly: s.config.ReadOnly, Schemas: s.config.schemas != nil,
		Server: s.config.Name, Assets: assets(), Cluster: s.config.Cluster,
		Clusters: s.others.linkSection(p.Section, s.config.Cluster)}
	if p.Further != "" {
		frame.Further = s.root + p.Further
	}
	if k != nil {
		frame.LogOut = k.session != nil
		frame.menu = k.menuFor(p)
		if k.caller.Principal == web.Anonymous {
			frame.LogIn = !s.isOpen()
		} else {
			frame.User = strings.TrimPrefix(k.caller.Principal, "User:")
		}
	}
	var out bytes.Buffer
	t, ok := templates()[p.Template]
	if !ok {
		panic("console: there is no template " + p.Template)
	}
	if err := t.ExecuteTemplate(&out, "layout.html", frame); err != nil {
		s.config.Log.Error("a page of the console cannot be shown", "page", p.Template, "error", err)
		return answer{status: http.StatusInternalServerError,
			body: []byte("The page cannot be shown. The log has the reason.")}
	}
	a := answer{status: cmp.Or(p.Status, http.StatusOK), body: addOnceFields(out.Bytes())}
	if s.linker != nil {
		a.body = []byte(s.linker.Replace(string(a.body)))
	}
	return a
}

func (a answer) send(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(a.status)
	_, _ = w.Write(a.body) // fails if the browser has gone
}

// assets returns a hash of the files in static. It is part of their addresses, so that browsers can
// keep them until they change.
var assets = sync.OnceValue(func() string {
	h := sha256.New()
	names, _ := fs.Glob(static, "static/*")
	for _, name := range names {
		f, err := static.Open(name)
		if err != nil {
			panic(err) // the files are part of the program
		}
		_, _ = io.Copy(h, f)
	}
	return hex.EncodeToString(h.Sum(nil)[:6])
})

func serveStatic(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	http.FileServerFS(static).ServeHTTP(w, r)
}

// cause returns the first cause of an error of the client, which says more than the errors around
// it.
func cause(err error) error {
	for {
		e, ok := errors.AsType[*client.Exception](err)
		if !ok || e.Cause == nil {
			return err
		}
		err = e.Cause
	}
}
