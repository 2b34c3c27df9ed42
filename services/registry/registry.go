package registry

import (
	"context"
	"log/slog"
	"net/http"

	"weir/internal/report/audit"
	"weir/internal/text/repeats"
	"weir/schema/state"
)

// Store keeps the state of a registry.
type Store interface {
	// Read calls a function with the state, which does not change until the function returns. The
	// function may keep versions, but not the state.
	Read(func(*state.State))

	// Change calls a function that decides which records change the state, and stores them. The
	// function returns an error to refuse the request. Change returns when the state has the
	// records.
	Change(ctx context.Context, decide func(*state.State) ([]state.Record, error)) error

	// Leader returns the address of the registry that writes, as http://host:port. It is empty if
	// this registry writes.
	Leader(ctx context.Context) (string, error)
}

// Config has the parts of a registry.
type Config struct {
	Store     Store
	ClusterID func() string // the id of the Kafka cluster
	Group     string        // schema.registry.group.id
	Version   string        // of this program
	Log       *slog.Logger
	// Keys returns the store of the encryption keys, with all changes that any registry has confirmed so far.
	// Beside an error, it may return a store that lacks some.
	// Without it, /dek-registry responds with status 503.
	Keys func(context.Context) (Store, error)
	// Audit gets changes and denials, but not failed logins. It may be nil. A User is named in it if
	// it has the method Principal() string.
	Audit *audit.Log

	// LogIn returns the user who sends a request. It returns ErrLogin if a client must log in
	// first. Without LogIn, every client may do everything.
	LogIn func(*http.Request) (User, error)
	// Realm is the name that browsers show when they ask for a login.
	Realm string
	// Prepare is called before each request that needs the Store, and waits until it can be used.
	// It may be nil.
	Prepare func(context.Context) error
	// FixedModes refuses changes of modes (mode.mutability=false).
	FixedModes bool
	// RejectsSensitive rejects sensitive metadata, which the user expects to be stored encrypted.
	RejectsSensitive bool

	// Forwards sends requests to the leader. Nil stands for a client without settings.
	Forwards *http.Client
	// ForwardedHeaders are further headers of requests that the leader gets.
	ForwardedHeaders []string
}

// New returns the handler for the HTTP API.
func New(c Config) http.Handler {
	s := &server{Config: c}
	if c.Forwards != nil {
		s.client = *c.Forwards
	}
	s.client.CheckRedirect = refuseRedirects
	return s.routes()
}

type server struct {
	Config
	client  http.Client    // for requests to the leader
	ignored repeats.Filter // the config fields that logIgnored has logged
}

func refuseRedirects(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
