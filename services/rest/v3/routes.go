package v3

import (
	"net/http"
	"path"
	"slices"
	"strings"

	"weir/internal/net/httproute"
)

// handler answers a request with a value that becomes JSON, or with an error.
type handler func(q *request) (any, error)

// newRoutes returns the handler for all paths. They are below /v3/clusters.
// Routes returns the patterns of all handlers, in the syntax of http.ServeMux.
func Routes() []string { return new(API).newRoutes().Routes() }

func (a *API) newRoutes() httproute.Router {
	mux := new(httproute.Mux)
	for pattern, handle := range map[string]handler{
		"GET ":           a.listClusters,
		"GET /{cluster}": a.getCluster,

		"GET /{cluster}/brokers":                             a.listBrokers,
		"GET /{cluster}/brokers/{broker}":                    a.getBroker,
		"GET /{cluster}/brokers/{broker}/partition-replicas": a.listReplicasOfBroker,

		"GET /{cluster}/topics":            a.listTopics,
		"POST /{cluster}/topics":           a.createTopic,
		"GET /{cluster}/topics/{topic}":    a.getTopic,
		"PATCH /{cluster}/topics/{topic}":  a.addPartitions,
		"DELETE /{cluster}/topics/{topic}": a.deleteTopic,

		"GET /{cluster}/topics/{topic}/partitions":                               a.listPartitions,
		"GET /{cluster}/topics/{topic}/partitions/{partition}":                   a.getPartition,
		"GET /{cluster}/topics/{topic}/partitions/{partition}/offset":            a.getOffsets,
		"GET /{cluster}/topics/{topic}/partitions/{partition}/replicas":          a.listReplicas,
		"GET /{cluster}/topics/{topic}/partitions/{partition}/replicas/{broker}": a.getReplica,

		"GET /{cluster}/topics/-/partitions/-/reassignment":                 a.listReassignments,
		"GET /{cluster}/topics/{topic}/partitions/-/reassignment":           a.listReassignments,
		"GET /{cluster}/topics/{topic}/partitions/{partition}/reassignment": a.getReassignment,

		"GET /{cluster}/topics/-/configs":  a.listConfigsOfTopics,
		"GET /{cluster}/brokers/-/configs": a.listConfigsOfBrokers,

		"GET /{cluster}/acls":        a.searchACLs,
		"POST /{cluster}/acls":       a.createACL,
		"POST /{cluster}/acls:batch": a.createACLBatch,
		"DELETE /{cluster}/acls":     a.deleteACLs,

		"GET /{cluster}/consumer-groups":                                             a.listGroups,
		"GET /{cluster}/consumer-groups/{group}":                                     a.getGroup,
		"GET /{cluster}/consumer-groups/{group}/lag-summary":                         a.getLagSummary,
		"GET /{cluster}/consumer-groups/{group}/lags":                                a.listLags,
		"GET /{cluster}/consumer-groups/{group}/lags/{topic}/partitions/{partition}": a.getLag,

		"GET /{cluster}/consumer-groups/{group}/consumers":                        a.listConsumers,
		"GET /{cluster}/consumer-groups/{group}/consumers/{consumer}":             a.getConsumer,
		"GET /{cluster}/consumer-groups/{group}/consumers/{consumer}/assignments": a.listAssignments,
		"GET /{cluster}/consumer-groups/{group}/consumers/{consumer}/assignments" +
			"/{topic}/partitions/{partition}": a.getAssignment,
	} {
		method, path, _ := strings.Cut(pattern, " ")
		mux.Handle(method+" /v3/clusters"+path, a.serve(handle))
	}
	for _, resource := range []string{
		"/{cluster}/topics/{topic}/configs", "/{cluster}/brokers/{broker}/configs",
		"/{cluster}/broker-configs",
	} {
		path := " /v3/clusters" + resource
		mux.Handle("GET"+path, a.serve(a.listConfigs))
		mux.Handle("POST"+path+":alter", a.serve(a.changeConfigs))
		mux.Handle("GET"+path+"/{name}", a.serve(a.getConfig))
		mux.Handle("PUT"+path+"/{name}", a.serve(a.updateConfig))
		mux.Handle("DELETE"+path+"/{name}", a.serve(a.resetConfig))
	}
	mux.HandleFunc("POST /v3/clusters/{cluster}/topics/{topic}/records", a.produceStream)
	mux.Handle("POST /v3/clusters/{cluster}/topics/{topic}/records:batch",
		a.serve(a.produceBatch))
	return mux.Behind(trimSlash(httproute.WithErrors(mux, func(w http.ResponseWriter, status int) {
		writeError(w, httpError(status))
	})))
}

// IsAdministrative reports whether a request of this version changes something other than records.
func IsAdministrative(r *http.Request) bool {
	isProduce := r.Method == http.MethodPost && slices.Contains([]string{"records", "records:batch"}, path.Base(r.URL.Path))
	return strings.HasPrefix(r.URL.Path, "/v3/") && r.Method != http.MethodGet && r.Method != http.MethodHead && !isProduce
}

// trimSlash ignores slashes at the end of a path.
func trimSlash(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path := strings.TrimRight(r.URL.Path, "/"); path != r.URL.Path {
			r = r.Clone(r.Context())
			r.URL.Path, r.URL.RawPath = path, strings.TrimRight(r.URL.RawPath, "/")
		}
		next.ServeHTTP(w, r)
	})
}
