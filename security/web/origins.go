package web

import (
	"context"
	"net/http"
	"slices"
	"strings"
)

// defaultMethods are what pages of other servers may do if Config.OriginMethods is empty.
var defaultMethods = []string{http.MethodGet, http.MethodPost, http.MethodHead}

// allowOrigins lets the web pages of other servers use this one, if c.Origins has them. Browsers
// ask for the permission, and pass answers on to a page only with these headers. Requests of other
// pages reach next unchanged.
func allowOrigins(c Config, next http.Handler) http.Handler {
	if len(c.Origins) == 0 {
		return next
	}
	methods := c.OriginMethods
	if len(methods) == 0 {
		methods = defaultMethods
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		origin := r.Header.Get("Origin")
		if origin == "" || !slices.Contains(c.Origins, "*") && !slices.Contains(c.Origins, origin) {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Access-Control-Allow-Origin", origin)
		w.Header().Add("Vary", "Origin")
		wanted := r.Header.Get("Access-Control-Request-Method")
		if r.Method == http.MethodOptions && wanted != "" {
			w.Header().Set("Access-Control-Allow-Methods", strings.Join(methods, ","))
			w.Header().Set("Access-Control-Allow-Headers",
				r.Header.Get("Access-Control-Request-Headers"))
			w.WriteHeader(http.StatusNoContent)
			return
		}
		_, from, _ := strings.Cut(origin, "://")
		r = r.Clone(context.WithValue(r.Context(), invitedKey{}, !strings.EqualFold(from, r.Host)))
		r.Header.Del("Origin") // the request counts as one of a page of this server
		next.ServeHTTP(w, r)
	})
}

type invitedKey struct{}

// isInvited reports whether a request comes from a page of another server that Config.Origins allows. Such a
// page gains nothing by a host name of its own.
func isInvited(r *http.Request) bool { return r.Context().Value(invitedKey{}) == true }
