package v2

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"weir/internal/net/httpmemory"
	"weir/services/rest/cluster"
)

// reply is an answer with another status than 200.
type reply struct {
	status int
	body   any
}

// serve returns the HTTP handler for a route.
func (a *API) serve(route route) http.Handler {
	var expected httpmemory.Expected
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		read, ok := readsType(r.Header.Get("Content-Type"), route.reads)
		if !ok {
			w.Header().Set("Content-Type", "application/json")
			writeError(w, httpError(http.StatusUnsupportedMediaType))
			return
		}
		kind := chooseType(r.Header.Values("Accept"), route.offers)
		if kind == "" {
			w.Header().Set("Content-Type", "application/json")
			writeError(w, httpError(http.StatusNotAcceptable))
			return
		}
		w.Header().Set("Content-Type", kind)
		if strings.HasPrefix(route.pattern, "GET /topics") && route.pattern != readPartitionRoute { // records reserve their own
			if err := expected.Reserve(r.Context()); err != nil {
				writeError(w, a.explain(r, err))
				return
			}
			defer expected.Learn(r.Context())
		}
		answer, err := route.handle(a, &request{Request: r, w: w, sends: read, wants: kind})
		switch {
		case err != nil:
			writeError(w, a.explain(r, err))
		case answer == nil:
			w.Header().Del("Content-Type")
			w.WriteHeader(http.StatusNoContent)
		default:
			writeAnswer(w, answer)
		}
	})
}

// explain turns an error into the one that the client gets, and logs what the client cannot mend.
func (a *API) explain(r *http.Request, err error) *cluster.Error {
	e := explainConsumer(err)
	if e == nil {
		e = cluster.Explain(err)
	}
	isLogged := httpmemory.IsRefusal(err) // for all requests together
	if e.Status >= http.StatusInternalServerError && !isLogged && !errors.Is(err, context.Canceled) {
		a.Log.Warn("a request to the REST proxy failed", "method", r.Method, "path", r.URL.Path,
			"error", err.Error())
	}
	return e
}

func writeAnswer(w http.ResponseWriter, answer any) {
	if r, ok := answer.(*reply); ok {
		writeJSON(w, r.status, r.body)
		return
	}
	writeJSON(w, http.StatusOK, answer)
}

func writeError(w http.ResponseWriter, e *cluster.Error) { writeJSON(w, e.Status, e) }

// writeJSON fails only if the client has disconnected.
func writeJSON(w http.ResponseWriter, status int, answer any) {
	w.WriteHeader(status)
	if records, ok := answer.(recordList); ok {
		_ = records.write(w)
		return
	}
	_ = httpmemory.WriteJSON(w, answer)
}

// httpStatus returns a status with its name, such as "404 Not Found".
func httpStatus(status int) string { return strconv.Itoa(status) + " " + http.StatusText(status) }
