package v2

import (
	"net/http"
	"net/url"
	"strings"

	"weir/internal/net/httproute"
	"weir/services/rest/cluster"
)

// handler answers a request with a value that becomes JSON, or with an error. A nil value stands
// for an answer without a body.
type handler func(a *API, q *request) (any, error)

// route is what a method of a path accepts and does.
type route struct {
	pattern string   // of http.ServeMux
	reads   []string // the types of bodies
	offers  []string // the types of answers
	handle  handler
}

const (
	instancePath       = "/consumers/{group}/instances/{instance}"
	readPartitionRoute = "GET /topics/{topic}/partitions/{partition}/records"
)

var routes = []route{
	{"GET /{$}", onlyPlain, onlyPlain, (*API).root},
	{"POST /{$}", onlyPlain, onlyPlain, (*API).root},
	{"GET /brokers", anyOfOurs, onlyPlain, (*API).listBrokers},

	{"GET /topics", onlyPlain, onlyPlain, (*API).listTopics},
	{"GET /topics/{topic}", onlyPlain, onlyPlain, (*API).getTopic},
	{"GET /topics/{topic}/partitions", onlyPlain, onlyPlain, (*API).listPartitions},
	{"GET /topics/{topic}/partitions/{partition}", onlyPlain, onlyPlain, (*API).getPartition},
	{"GET /topics/{topic}/partitions/{partition}/offsets", onlyPlain, onlyPlain,
		(*API).getPartitionOffsets},
	{readPartitionRoute, anyOfOurs, forReading, (*API).readPartition},
	{"POST /topics/{topic}", withRecords, onlyPlain, (*API).produce},
	{"POST /topics/{topic}/partitions/{partition}", withRecords, onlyPlain,
		(*API).produceToPartition},

	{"POST /consumers/{group}", anyOfOurs, anyOfOurs, (*API).createInstance},
	{"DELETE " + instancePath, anyOfOurs, anyOfOurs, (*API).deleteInstance},
	{"GET " + instancePath + "/subscription", anyOfOurs, anyOfOurs, (*API).getSubscription},
	{"POST " + instancePath + "/subscription", anyOfOurs, anyOfOurs, (*API).subscribe},
	{"DELETE " + instancePath + "/subscription", anyOfOurs, anyOfOurs, (*API).unsubscribe},
	{"GET " + instancePath + "/assignments", anyOfOurs, anyOfOurs, (*API).getAssignment},
	{"POST " + instancePath + "/assignments", anyOfOurs, anyOfOurs, (*API).assign},
	{"GET " + instancePath + "/offsets", anyOfOurs, anyOfOurs, (*API).getCommitted},
	{"POST " + instancePath + "/offsets", anyOfOurs, anyOfOurs, (*API).commit},
	{"POST " + instancePath + "/positions", anyOfOurs, anyOfOurs, (*API).seek},
	{"POST " + instancePath + "/positions/beginning", anyOfOurs, anyOfOurs, (*API).seekStart},
	{"POST " + instancePath + "/positions/end", anyOfOurs, anyOfOurs, (*API).seekEnd},
	{"GET " + instancePath + "/records", anyOfOurs, forReading, (*API).readRecords},
}

// Routes returns the patterns of all handlers, in the syntax of http.ServeMux.
func Routes() []string { return new(API).newRoutes().Routes() }

func (a *API) newRoutes() httproute.Router {
	mux := new(httproute.Mux)
	for _, r := range routes {
		mux.Handle(r.pattern, a.serve(r))
	}
	return mux.Behind(trimSlash(httproute.WithErrors(mux, func(w http.ResponseWriter, status int) {
		w.Header().Set("Content-Type", "application/json")
		writeError(w, httpError(status))
	})))
}

// trimSlash ignores slashes at the end of a path other than "/".
func trimSlash(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.URL.Path) > 1 && strings.HasSuffix(r.URL.Path, "/") {
			r = r.Clone(r.Context())
			r.URL = &url.URL{
				Path:     strings.TrimRight(r.URL.Path, "/"),
				RawPath:  strings.TrimRight(r.URL.RawPath, "/"),
				RawQuery: r.URL.RawQuery,
			}
		}
		next.ServeHTTP(w, r)
	})
}

// httpError returns the error for a request that no handler accepts.
func httpError(status int) *cluster.Error {
	return &cluster.Error{Status: status, Code: status, Message: "HTTP " + httpStatus(status)}
}
