package remote

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"weir/schema"
)

// responses is a registry at the host "up", with responses by path and subject. It lacks all other ids.
type responses map[string]fixedResponse

func (all responses) RoundTrip(q *http.Request) (*http.Response, error) {
	r, ok := all[q.URL.Path+q.URL.Query().Get("subject")]
	switch {
	case q.URL.Host != "up":
		r = fixedResponse{}
	case !ok:
		r = fixedResponse{404, `{"error_code":40403,"message":"no such id"}`}
	}
	return r.RoundTrip(q)
}

var (
	intSchema   = fixedResponse{200, `{"schema":"\"int\""}`}
	twoContexts = fixedResponse{200, `[".",".team"]`}
	denials     = []fixedResponse{{403, `{"error_code":40301,"message":"denied"}`}, {403, "<html>"}}
)

func loggedClient(all responses, setting string, urls ...string) (*Client, *strings.Builder) {
	var text strings.Builder
	return New(Config{URLs: urls, Transport: all, Setting: setting, Log: slog.New(slog.NewTextHandler(&text, nil))}), &text
}

// Neither a registry nor a gateway needs to serve /contexts, and a second address that is down does not matter.
func TestWithoutListOfContexts(t *testing.T) {
	for _, r := range append([]fixedResponse{{404, "<html>"}, {404, `{"error_code":404,"message":"HTTP 404 Not Found"}`},
		{401, ""}, {405, ""}, {501, ""}, {200, "<html>"}}, denials...) {
		c, log := loggedClient(responses{"/contexts": r, "/schemas/ids/1": intSchema,
			"/schemas/ids/1/subjects": {200, `["t-value"]`}}, "user", "http://up", "http://down")
		if _, _, err := c.FindByID(t.Context(), schema.ID{Number: 1}, "t-value"); err != nil {
			t.Errorf("%v: FindByID: %v", r, err)
		}
		if all, err := c.ListRegistrations(t.Context(), schema.ID{Number: 1}); len(all) != 1 || strings.Contains(log.String(), "//up") {
			t.Errorf("%v: registrations %v, error %v, log %q", r, all, err, log)
		}
	}
}

// A consumer needs only the permission to read a schema by its id.
func TestWithoutListOfSubjects(t *testing.T) {
	for _, r := range denials {
		c, log := loggedClient(responses{"/contexts": twoContexts, "/schemas/ids/1": intSchema,
			"/schemas/ids/1/subjects:.:": r, "/schemas/ids/1/subjects:.team:": r}, "user", "http://up", "http://down")
		if _, in, err := c.FindByID(t.Context(), schema.ID{Number: 1}, "t-value"); err != nil || in != "" || strings.Contains(log.String(), "//up") {
			t.Errorf("%v: context %q, error %v, log %q", r, in, err, log)
		}
	}
}

// A denial must not look like an unregistered id, for which producers drop their records.
func TestDeniedRegistrations(t *testing.T) {
	const inDefault, inTeam = "/schemas/ids/1/subjects:.:", "/schemas/ids/1/subjects:.team:"
	subjects := fixedResponse{200, `["t-value"]`}
	for _, denied := range denials {
		for name, c := range map[string]struct {
			all   responses
			found int
			fails bool
		}{
			"everywhere":         {responses{inDefault: denied, inTeam: denied}, 0, true},
			"default, not found": {responses{inDefault: denied}, 0, true},
			"default, found":     {responses{inDefault: denied, inTeam: subjects}, 1, false},
			"another, not found": {responses{inTeam: denied}, 0, false},
			"another, found":     {responses{inDefault: subjects, inTeam: denied}, 1, false},
		} {
			c.all["/contexts"], c.all["/schemas/ids/1:.:"], c.all["/schemas/ids/1:.team:"] = twoContexts, intSchema, intSchema
			client, _ := loggedClient(c.all, "", "http://up")
			if all, err := client.ListRegistrations(t.Context(), schema.ID{Number: 1}); len(all) != c.found || (err != nil) != c.fails {
				t.Errorf("%s, %v: registrations %v, error %v", name, denied, all, err)
			}
		}
	}
}

// A registry without GUIDs has none of them, and has not failed.
func TestWithoutGUIDs(t *testing.T) {
	id := schema.ID{GUID: [16]byte{1}}
	for _, r := range []fixedResponse{{404, "<html>"}, {404, `{"error_code":404,"message":"HTTP 404 Not Found"}`}} {
		c, log := loggedClient(responses{"/schemas/guids/" + id.String() + "/ids": r}, "", "http://up")
		if all, err := c.ListRegistrations(t.Context(), id); len(all) > 0 || err != nil || log.Len() > 0 {
			t.Errorf("%v: registrations %v, error %v, log %q", r, all, err, log)
		}
	}
}
