package web

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/net/httpmemory"
	"weir/internal/net/socket"
	"weir/internal/report/audit"
	"weir/internal/sys/budget"
)

// Limits on clients. The time of a response is not limited, because a profile takes long and a page
// may follow a topic. A handler that needs a limit sets it with http.ResponseController.
const (
	maxConnections = 256 // for each address
	maxHeaderBytes = 16 << 10
	headerTimeout  = 10 * time.Second
	bodyTimeout    = time.Minute
	idleTimeout    = 2 * time.Minute
)

// Page is a page with its handler.
type Page struct {
	Pattern string // of http.ServeMux: "GET /metrics"
	Handler http.Handler
	// Always makes the server answer although people have too many other pages open.
	Always bool
}

// Config has the addresses of a Server, and the host names that it accepts.
type Config struct {
	Name      string   // of the server in error messages, such as "the schema registry"
	Addresses []string // host:port
	// SecuredAddresses are served with TLS.
	SecuredAddresses []string
	TLS              *tls.Config
	Proxies          Proxies
	Audit            *audit.Log // gets rejected client certificates; may be nil
	// AnyPort makes the server use a free port if the port in Addresses is in use. With AnyPort,
	// Start returns no errors: if it cannot listen, it logs the reason, and there are no pages.
	AnyPort bool
	// Hosts are host names that clients may use for this server, in addition to IP addresses, localhost,
	// the machine's name and the names in the addresses.
	Hosts []string
	// HostsAre says in an error message where users add a host name: "the flag --hosts".
	HostsAre string
	// AnyHost accepts every name on addresses that other machines can reach.
	AnyHost bool
	// ChecksBrowsers excepts the requests of browsers for names with dots from AnyHost, because a
	// foreign page can own such a name.
	ChecksBrowsers bool
	// Origins are other servers, such as https://app:3000, whose web pages may use this one. "*"
	// stands for all.
	Origins []string
	// OriginMethods are the methods that these pages may use. Without any, they are GET, POST and
	// HEAD.
	OriginMethods []string
	// MaxConnections limits the connections to each address. 0 stands for 256.
	MaxConnections int
	Listen         func(network, addr string) (net.Listener, error) // nil stands for net.Listen
	Budget         *budget.Budget                                   // counts the connections; nil stands for the process's
	Log            *slog.Logger
}

// Server serves pages until it is closed. A nil Server serves no pages.
type Server struct {
	pages   http.Handler
	log     *slog.Logger
	servers []*http.Server
	urls    []string
	sockets []net.Listener
}

// memory is what the requests to all servers of the process may use together. The first server
// logs for all.
var memory struct {
	once   sync.Once
	budget *httpmemory.Budget
}

func openMemory(log *slog.Logger) *httpmemory.Budget {
	memory.once.Do(func() {
		memory.budget = httpmemory.ForProcess()
		memory.budget.Log = log
	})
	return memory.budget
}

// Start listens and serves the pages.
func Start(c Config, pages []Page) (*Server, error) {
	handler := route(pages)
	s := &Server{pages: handler, log: c.Log}
	name := cmp.Or(c.Name, "HTTP")
	addresses := slices.Concat(c.Addresses, c.SecuredAddresses)
	for i, address := range addresses {
		host, port, _ := net.SplitHostPort(address) // listening reports the error
		if strings.EqualFold(host, "localhost") && port != "0" && slices.Contains(addresses, "[::1]:"+port) {
			address = "127.0.0.1:" + port // the other address has ::1
		}
		l, err := socket.ListenJoined(c.Listen, address)
		if err != nil && len(c.SecuredAddresses) == 0 && s.hasSocket(address) {
			continue // a second name of the same address, with the same scheme
		}
		if err != nil && c.AnyPort {
			if l, err = socket.ListenJoined(nil, net.JoinHostPort(host, "0")); err != nil {
				c.Log.Warn("cannot serve "+name, "error", err.Error())
				continue
			}
		}
		if err != nil {
			s.Close()
			return nil, fmt.Errorf("cannot serve %s: %w", name, err)
		}
		s.serve(c, l, handler, i >= len(c.Addresses))
	}
	return s, nil
}

func (s *Server) hasSocket(address string) bool {
	return slices.ContainsFunc(s.sockets, func(l net.Listener) bool {
		resolved, err := net.ResolveTCPAddr("tcp", address)
		return err == nil && resolved.String() == l.Addr().String()
	})
}

// route returns the handler for all pages. A single handler for all paths gets them as the client
// wrote them, while a ServeMux redirects paths such as //subjects.
func route(pages []Page) http.Handler {
	mux := http.NewServeMux()
	for _, p := range pages {
		if !p.Always {
			p.Handler = whenRoom(p.Handler)
		}
		if len(pages) == 1 && p.Pattern == "/" {
			return p.Handler
		}
		mux.Handle(p.Pattern, p.Handler)
	}
	return mux
}

func (s *Server) serve(c Config, l net.Listener, pages http.Handler, secured bool) {
	address := l.Addr().(*net.TCPAddr)
	c.AnyHost = c.AnyHost && !address.IP.IsLoopback()
	guarded := guard(c, pages)
	all := newConnections(cmp.Or(c.MaxConnections, maxConnections), cmp.Or(c.Budget, budget.Process()))
	server := &http.Server{
		Handler:     openMemory(c.Log).Serve(c.Proxies.resolve(allowOrigins(c, guarded))),
		ConnContext: all.add,
		ConnState: func(conn net.Conn, state http.ConnState) {
			all.follow(conn, state)
			if state == http.StateClosed {
				auditHandshake(c.Audit, conn)
			}
		},
		ReadHeaderTimeout: headerTimeout, ReadTimeout: bodyTimeout, IdleTimeout: idleTimeout,
		MaxHeaderBytes: maxHeaderBytes,
		ErrorLog:       slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug),
	}
	s.servers = append(s.servers, server)
	s.sockets = append(s.sockets, socket.Parts(l)...)
	host := address.IP.String()
	if address.IP.IsUnspecified() {
		host = "localhost"
	}
	var limited net.Listener = &listener{Listener: l, all: all}
	scheme := "http://"
	if secured {
		scheme = "https://"
		limited = tls.NewListener(limited, c.TLS)
	}
	s.urls = append(s.urls, scheme+net.JoinHostPort(host, fmt.Sprint(address.Port)))
	go server.Serve(limited) // Close ends it
}

// URLs returns the addresses of the server, such as http://127.0.0.1:8092.
func (s *Server) URLs() []string {
	if s == nil {
		return nil
	}
	return s.urls
}

// Sockets returns the listening sockets.
func (s *Server) Sockets() []net.Listener {
	if s == nil {
		return nil
	}
	return s.sockets
}

// Close ends all connections.
func (s *Server) Close() {
	if s == nil {
		return
	}
	for _, server := range s.servers {
		server.Close()
	}
}
