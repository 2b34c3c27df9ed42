package rpk

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"weir/config"
	"weir/internal/report/status"
	"weir/security/web"
)

const (
	readyPath  = "/v1/status/ready"
	healthPath = "/v1/cluster/health_overview"
	// kafkaPortHeader in a response of readyPath leads commands that have only the admin address to the broker.
	kafkaPortHeader = "Weir-Kafka-Port"
	// startWait is how long a request waits for a starting broker. It covers a start that needs no other node.
	startWait = 2 * time.Second
)

// AdminConfig has the settings and dependencies of an Admin.
type AdminConfig struct {
	Addresses    []string
	RequiresAuth bool // Weir cannot authenticate Redpanda's users, so only the readiness is served
	HidesTopics  bool // the broker is secured, so partitions are only counted
	Listeners    []config.Listener
	Environ      []string
	Log          *slog.Logger

	Started      <-chan struct{} // the functions below are called only after it is closed
	CheckServing func() error
	ReadStatus   func(context.Context) (*status.Cluster, error)
}

// Admin serves the readiness and health routes of Redpanda's admin API.
type Admin struct {
	cfg       AdminConfig
	servers   []*web.Server
	localFile string
}

// ListenAdmin opens the admin ports, and saves the broker's addresses for rpk. It only logs failures,
// because the broker works without either.
func ListenAdmin(c AdminConfig) *Admin {
	a, local := &Admin{cfg: c}, localBroker{Listeners: c.Listeners}
	for _, address := range c.Addresses {
		server, err := web.Start(web.Config{Name: "Redpanda's admin port", Addresses: []string{address}, AnyHost: true, Log: c.Log},
			[]web.Page{
				{Pattern: "GET " + readyPath, Handler: http.HandlerFunc(a.ready), Always: true},
				{Pattern: "GET " + healthPath, Handler: http.HandlerFunc(a.health)},
				{Pattern: "/", Handler: http.HandlerFunc(notFound)},
			})
		if err != nil {
			c.Log.Warn("cannot serve Redpanda's Admin API", "error", err.Error())
			continue
		}
		a.servers = append(a.servers, server)
		if bound, ok := server.Sockets()[0].Addr().(*net.TCPAddr); ok && !c.RequiresAuth {
			local.Admin = dialable(bound.IP.String(), bound.Port)
		}
	}
	var err error
	if a.localFile, err = local.save(c.Environ); err != nil {
		c.Log.Warn("cannot save the broker's address, so rpk may need --brokers", "error", err.Error())
	}
	return a
}

// Close closes the ports. It can be called repeatedly, and on nil.
func (a *Admin) Close() {
	if a == nil {
		return
	}
	for _, server := range a.servers {
		server.Close()
	}
	if a.localFile != "" {
		_ = os.Remove(a.localFile) // the next start replaces it
	}
	a.servers, a.localFile = nil, ""
}

func (a *Admin) awaitStart(ctx context.Context) bool {
	select {
	case <-a.cfg.Started:
		return true
	case <-time.After(startWait):
	case <-ctx.Done():
	}
	return false
}

// ready responds to a starting node's probe with 200, as Redpanda does. A compose file may start the other
// nodes only after that, and a restarted node needs them for its quorum.
func (a *Admin) ready(w http.ResponseWriter, r *http.Request) {
	_, port, _ := net.SplitHostPort(localBroker{Listeners: a.cfg.Listeners}.address("PLAINTEXT"))
	w.Header().Set(kafkaPortHeader, port)
	switch {
	case !a.awaitStart(r.Context()):
		respond(w, http.StatusOK, map[string]string{"status": "booting"})
	case a.cfg.CheckServing() != nil:
		respondError(w, http.StatusServiceUnavailable, "the broker is not serving clients: see its log")
	default:
		respond(w, http.StatusOK, map[string]string{"status": "ready"})
	}
}

func (a *Admin) health(w http.ResponseWriter, r *http.Request) {
	if a.cfg.RequiresAuth {
		respondError(w, http.StatusForbidden, "admin_api_require_auth is set, and Weir cannot authenticate "+
			"Redpanda's users: run rpk cluster health without an admin address")
		return
	}
	if !a.awaitStart(r.Context()) {
		respondError(w, http.StatusServiceUnavailable, "the broker is starting")
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), attemptTimeout)
	defer cancel()
	cluster, err := a.cfg.ReadStatus(ctx)
	if err != nil {
		respondError(w, http.StatusServiceUnavailable, "cannot read the cluster's state: "+err.Error())
		return
	}
	o := newOverview(cluster)
	if a.cfg.HidesTopics {
		o.Leaderless, o.UnderReplicated = []string{}, []string{}
	}
	respond(w, http.StatusOK, o)
}

func notFound(w http.ResponseWriter, _ *http.Request) {
	respondError(w, http.StatusNotFound, "Not found")
}

type adminError struct {
	Message string `json:"message"`
	Code    int    `json:"code"`
}

func respondError(w http.ResponseWriter, code int, message string) {
	respond(w, code, adminError{message, code})
}

func respond(w http.ResponseWriter, code int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has disconnected
}
