package registry

import (
	"net/http"
	"strings"

	"weir/internal/net/httproute"
	"weir/schema/state"
)

// handler answers a request with a value that becomes JSON, or with an error.
type handler func(s *server, q *request) (any, error)

// route is a handler, and the permission that a user needs for it.
type route struct {
	handle handler
	needs  permission
}

// routes returns the handler for all paths. The same paths below /contexts/NAME are for the
// subjects of a context.
func (s *server) routes() http.Handler {
	const (
		keks = "/dek-registry/v1/keks"
		deks = keks + "/{kek}/deks"
	)
	remove, restore := changeKeys("DeleteKey", deleteKey), changeKeys("UndeleteKey", undeleteKey)
	mux := new(httproute.Mux)
	for pattern, r := range map[string]route{
		"GET /{$}":                 {about(describeRoot), noState},
		"GET /contexts":            {(*server).listContexts, ownFilter},
		"GET /schemas":             {(*server).listSchemas, ownFilter},
		"GET /schemas/types":       {about(listTypes), noState},
		"GET /v1/metadata/id":      {about(describeCluster), ownFilter},
		"GET /v1/metadata/version": {about(describeVersion), noState},

		"GET /v1/metadata/deployment": {about(describeDeployment), noState},
		"GET /status/ready":           {about(describeRoot), ownFilter}, // Redpanda's

		"GET /schemas/guids/{guid}":      {(*server).getSchemaByGUID, ownFilter},
		"GET /schemas/guids/{guid}/ids":  {(*server).listIDsOfGUID, ownFilter},
		"GET /schemas/ids/{id}":          {(*server).getSchema, ownFilter},
		"GET /schemas/ids/{id}/schema":   {(*server).getSchemaText, ownFilter},
		"GET /schemas/ids/{id}/subjects": {(*server).listSubjectsOfSchema, ownFilter},
		"GET /schemas/ids/{id}/versions": {(*server).listVersionsOfSchema, ownFilter},

		"GET /subjects":                                           {(*server).listSubjects, ownFilter},
		"POST /subjects/{subject}":                                {(*server).lookUpSchema, toCompare},
		"DELETE /subjects/{subject}":                              {(*server).deleteSubject, toDelete},
		"GET /subjects/{subject}/metadata":                        {(*server).findByMetadata, toRead},
		"GET /subjects/{subject}/versions":                        {(*server).listVersions, toRead},
		"POST /subjects/{subject}/versions":                       {(*server).register, toWrite},
		"GET /subjects/{subject}/versions/{version}":              {(*server).getVersion, toRead},
		"DELETE /subjects/{subject}/versions/{version}":           {(*server).deleteVersion, toDelete},
		"GET /subjects/{subject}/versions/{version}/schema":       {(*server).getVersionText, toRead},
		"GET /subjects/{subject}/versions/{version}/referencedby": {(*server).listReferences, toRead},
		"POST /subjects/{subject}/versions/{version}/tags":        {(*server).updateTags, toWrite},

		"POST /compatibility/subjects/{subject}/versions":           {(*server).testAllVersions, toCompare},
		"POST /compatibility/subjects/{subject}/versions/{version}": {(*server).testVersion, toCompare},

		"GET /config":              {(*server).getConfig, toReadSettings},
		"PUT /config":              {(*server).changeConfig, toChangeSettings},
		"DELETE /config":           {(*server).deleteConfig, toChangeSettings},
		"GET /config/{subject}":    {(*server).getConfig, toReadSettings},
		"PUT /config/{subject}":    {(*server).changeConfig, toChangeSettings},
		"DELETE /config/{subject}": {(*server).deleteConfig, toChangeSettings},
		"GET /mode":                {(*server).getMode, toReadSettings},
		"PUT /mode":                {(*server).changeMode, toChangeSettings},
		"DELETE /mode":             {(*server).deleteMode, toChangeSettings},
		"GET /mode/{subject}":      {(*server).getMode, toReadSettings},
		"PUT /mode/{subject}":      {(*server).changeMode, toChangeSettings},
		"DELETE /mode/{subject}":   {(*server).deleteMode, toChangeSettings},

		"GET " + keks:                      {readKeys(listKEKs), toReadKEKs},
		"POST " + keks:                     {(*server).createKEK, toCreateKeys},
		"GET " + keks + "/{kek}":           {readKeys(getKey), toReadKEKs},
		"PUT " + keks + "/{kek}":           {(*server).updateKEK, toChangeSettings},
		"DELETE " + keks + "/{kek}":        {remove, toChangeSettings},
		"POST " + keks + "/{kek}/undelete": {restore, toChangeSettings},
		"POST " + keks + "/{kek}/test":     {func(*server, *request) (any, error) { return nil, errSharedKey }, toReadKEKs},

		"GET " + deks:                                             {readKeys(listKeySubjects), toReadKEKs},
		"POST " + deks:                                            {(*server).createDEK, toCreateKeys},
		"POST " + deks + "/{subject}":                             {(*server).createDEK, toWrite},
		"GET " + deks + "/{subject}":                              {readKeys(getKey), toCompare},
		"DELETE " + deks + "/{subject}":                           {remove, toDelete},
		"POST " + deks + "/{subject}/undelete":                    {restore, toDelete},
		"GET " + deks + "/{subject}/versions":                     {readKeys(listKeyVersions), toCompare},
		"GET " + deks + "/{subject}/versions/{version}":           {readKeys(getKey), toCompare},
		"DELETE " + deks + "/{subject}/versions/{version}":        {remove, toDelete},
		"POST " + deks + "/{subject}/versions/{version}/undelete": {restore, toDelete},
	} {
		serve := s.serve(r)
		mux.Handle(pattern, serve)
		method, path, _ := strings.Cut(pattern, " ")
		if path != "/{$}" {
			mux.Handle(method+" /contexts/{context}"+path, serve)
		}
	}
	return mux.Behind(cleanPath(httproute.WithErrors(mux, func(w http.ResponseWriter, status int) {
		w.Header().Del("Content-Type") // of the text page
		writeError(w, httpError(status))
	})))
}

func httpError(status int) *state.Error {
	return &state.Error{Code: status, Message: "HTTP " + httpStatus(status)}
}
