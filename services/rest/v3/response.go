package v3

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"strings"
	"time"

	"weir/internal/net/httpmemory"
	"weir/internal/net/httproute"
)

// adminWithin limits how long a request waits for the cluster.
const adminWithin = 20 * time.Second

// reply is an answer with another status than 200.
type reply struct {
	status   int
	location string // of what the request has created
	body     any
}

// noContent is the answer to a change that has nothing to show.
var noContent = &reply{status: http.StatusNoContent}

// serve returns the HTTP handler for a route.
func (a *API) serve(handle handler) http.Handler {
	var expected httpmemory.Expected
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := checkAccept(r); err != nil {
			writeError(w, err)
			return
		}
		if r.Method == http.MethodGet {
			if err := expected.Reserve(r.Context()); err != nil {
				writeError(w, toAPIError(err))
				return
			}
			defer expected.Learn(r.Context())
		}
		ctx, cancel := context.WithTimeout(r.Context(), adminWithin)
		defer cancel()
		answer, err := handle(&request{Request: r.WithContext(ctx), w: w, base: httproute.BaseURL(a.URL, r)})
		if err != nil {
			writeError(w, explain(a.Log, r, err))
			return
		}
		writeAnswer(w, answer)
	})
}

// explain turns an error into the one that the client gets, and logs what the client cannot mend.
func explain(log *slog.Logger, r *http.Request, err error) *apiError {
	e := toAPIError(err)
	isLogged := httpmemory.IsRefusal(err) // for all requests together
	if e.status >= http.StatusInternalServerError && !isLogged && !errors.Is(err, context.Canceled) {
		log.Warn("a request to the REST proxy failed", "method", r.Method, "path", r.URL.Path,
			"error", err.Error())
	}
	return e
}

// checkAccept returns an error if the client does not accept JSON, or nil.
func checkAccept(r *http.Request) *apiError {
	accept := r.Header.Values("Accept")
	if len(accept) == 0 {
		return nil
	}
	for _, entry := range strings.Split(strings.Join(accept, ","), ",") {
		kind, _, err := mime.ParseMediaType(entry)
		if err == nil && (kind == jsonType || kind == "*/*" || kind == "application/*") {
			return nil
		}
	}
	return httpError(http.StatusNotAcceptable)
}

func writeAnswer(w http.ResponseWriter, answer any) {
	r, ok := answer.(*reply)
	if !ok {
		r = &reply{status: http.StatusOK, body: answer}
	}
	if r.location != "" {
		w.Header().Set("Location", r.location)
	}
	if r.body == nil {
		w.WriteHeader(r.status)
		return
	}
	writeJSON(w, r.status, r.body)
}

func writeError(w http.ResponseWriter, e *apiError) { writeJSON(w, e.status, e) }

// writeJSON fails only if the client has disconnected.
func writeJSON(w http.ResponseWriter, status int, answer any) {
	w.Header().Set("Content-Type", jsonType)
	w.WriteHeader(status)
	if all, ok := answer.(interface{ writeParts(io.Writer) error }); ok {
		_ = all.writeParts(w)
		return
	}
	_, _ = w.Write(append(encodeJSONText(answer), '\n'))
}

// encodeJSONText returns a value of this package as JSON, in which only what must be escaped is.
func encodeJSONText(answer any) []byte {
	var text bytes.Buffer
	out := json.NewEncoder(&text)
	out.SetEscapeHTML(false)
	_ = out.Encode(answer) // never fails for the types of this package
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}
