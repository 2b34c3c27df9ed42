package console

import (
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
	"weir/internal/testkit/testwait"
	"weir/schema/remote"
)

var (
	templateCall = regexp.MustCompile(`\{\{template "([^"]+)"[^}]*\}\}`)
	postForm     = regexp.MustCompile(`(?s)<form[^>]*method="post".*?</form>`)
	viewForm     = regexp.MustCompile(`(?s)<form[^>]*role="search".*?</form>|<select name="against">`)
	anyField     = regexp.MustCompile(`<(input|select|textarea)\b[^>]*>`)
	hiddenField  = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)">`)
	dangerButton = regexp.MustCompile(`<button[^>]*(danger|value="delete)`)
)

// expandTemplate returns the source of a page's template with all branches and all that it calls,
// except for the confirmation.
func expandTemplate(page, name string) string {
	return templateCall.ReplaceAllStringFunc(templates()[page].Lookup(name).Tree.Root.String(), func(call string) string {
		if called := templateCall.FindStringSubmatch(call)[1]; called != "confirm" {
			return expandTemplate(page, called)
		}
		return "<confirmation>"
	})
}

func countEditable(source string) int {
	return len(slices.DeleteFunc(anyField.FindAllString(source, -1), func(field string) bool {
		return strings.Contains(field, `type="hidden"`)
	}))
}

// The test reads the templates, so it also covers new pages, and states that no other test reaches.
func TestConfirmationsStandAlone(t *testing.T) {
	parsed.lock.Lock()
	parsed.pages = nil // html/template rewrites a template when it first runs
	parsed.lock.Unlock()
	for page := range templates() {
		if page == "layout" || page == "parts" || page == "login" { // its forms are alternative ways to log in
			continue
		}
		source := expandTemplate(page, "content")
		editable := countEditable(source)
		if strings.Contains(source, "<confirmation>") && editable > 0 {
			t.Errorf("%s.html has a confirmation beside %d fields that it ignores; move it to a page of its own", page, editable)
		}
		// These forms only choose what a page displays.
		editable -= countEditable(strings.Join(viewForm.FindAllString(source, -1), ""))
		for _, form := range postForm.FindAllString(source, -1) {
			own := countEditable(form)
			if own < editable || own == 0 && countEditable(source) > 0 {
				t.Errorf("%s.html has a button beside fields that it ignores; link to a confirmation instead of\n%s", page, form)
			}
			if dangerButton.MatchString(form) {
				t.Errorf("%s.html deletes without the template \"confirm\":\n%s", page, form)
			}
		}
	}
}

// open opens a page with a confirmation, and returns a function that sends it as a browser does.
func (s *setup) open(path string) (confirm func(want int) string) {
	s.Helper()
	form := regexp.MustCompile(`(?s)<form class="confirm" method="post"(?: action="([^"]*)")?>.*?</form>`).
		FindStringSubmatch(s.source(path, 200))
	if form == nil {
		s.Fatalf("%s has no confirmation", path)
	}
	if form[1] != "" {
		path = html.UnescapeString(form[1])
	}
	var fields []string
	for _, field := range hiddenField.FindAllStringSubmatch(form[0], -1) {
		fields = append(fields, field[1], html.UnescapeString(field[2]))
	}
	return func(want int) string {
		s.Helper()
		return s.post(path, want, fields...)
	}
}

func TestDeletionKeepsLaterRecords(t *testing.T) {
	s := start(t)
	s.create("a", 2)
	s.produce(&kgo.Record{Topic: "a", Value: []byte("early")}, &kgo.Record{Topic: "a", Partition: 1, Value: []byte("early")})
	for _, query := range []string{"", "?partition=1", "?to=end&edit=1"} {
		s.lacks(s.source("/topics/a/empty"+query, 200), `method="post"`, "This deletes")
	}
	confirm := s.open("/topics/a/empty?to=end")
	s.produce(&kgo.Record{Topic: "a", Value: []byte("late")})
	s.contains(confirm(200), "The records were deleted.")
	s.contains(s.get("/topics/a", 200), "late")
	s.lacks(s.get("/topics/a", 200), "early")
}

func TestDeletionKeepsRecreatedTopic(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	s.produce(&kgo.Record{Topic: "a", Value: []byte("old")})
	empty, remove := s.open("/topics/a/empty?to=end"), s.open("/topics/a/delete")
	s.contains(s.open("/topics/a/delete")(200), "The topic was deleted.")
	s.create("a", 1)
	s.post("/topics/a/produce", 200, "value", "recreated")
	s.contains(empty(422), "Topic a was recreated")
	s.contains(remove(422), "Topic a was recreated")
	s.contains(s.get("/topics/a", 200), "recreated")
}

// The table shows only the first moves of such a plan.
func TestLargePlanIsNotMadeAgain(t *testing.T) {
	if testing.Short() {
		t.Skip("starting two brokers is too slow for -short")
	}
	all := brokertest.StartCluster(t, 2)
	s := show(t, Config{}, all.Addrs()...)
	s.createOn("orders", 1, listLength+1)
	testwait.For(t, all.Wait)
	s.lacks(s.source("/move?replicas=2&edit=1", 200), `method="post"`, "will move")
	confirm := s.open("/move?replicas=2")
	s.createOn("later", 1, 1)
	testwait.For(t, all.Wait)
	confirm(200)
	testwait.For(t, all.Wait)
	s.awaitText("/move?replicas=2", "1 partition will move")
	s.contains(s.get("/move?replicas=2", 200), "later 0 1 ")
}

func TestMoveKeepsItsDirectories(t *testing.T) {
	planned := placement{TopicPartition: client.TopicPartition{Topic: "t"}, After: []int32{1, 2},
		Dirs: map[int32]string{1: "/data/a b", 2: `C:\data&more`}}
	moves, err := parseMoves(joinFields([]placement{planned, planned}))
	if err != nil || len(moves) != 2 || !maps.Equal(moves[1].Dirs, planned.Dirs) {
		t.Errorf("got %+v, %v", moves, err)
	}
}

func TestCancellationKeepsLaterMoves(t *testing.T) {
	if testing.Short() {
		t.Skip("starting three brokers is too slow for -short")
	}
	all := brokertest.StartCluster(t, 3)
	s := show(t, Config{}, all.Addrs()[0])
	s.createOn("orders", 1, 3)
	testwait.For(t, all.Wait)
	s.get("/brokers/cancel", 404)
	if err := all.Stop(3); err != nil { // moves to it do not end
		t.Fatal(err)
	}
	s.post("/move", 200, "move", "orders/0/3 orders/1/3")
	confirm := s.open("/brokers/cancel")
	s.post("/move", 200, "move", "orders/2/3")
	confirm(200)
	s.contains(s.get("/brokers/cancel", 200), "Stop reassigning 1 partition?", "orders-2")
}

// A link cannot make a confirmation show text of its own.
func TestConfirmationNeedsItsObject(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	if err := s.admin.CommitAllOffsets(t.Context(), "g", kadm.Offsets{"orders": {0: {Topic: "orders"}}}); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/users/delete?name=x", "/acls/delete?name=x", "/quotas/delete?user=x", "/group/delete?id=x",
		"/group/delete?id=g&offsets-of=x", "/group/delete?id=g&offsets-of="} {
		s.get(path, 404)
	}
	const name = " a&b "
	s.post("/users/new", 200, "name", name, "password", "secret", "replace", "1") // keeps the spaces
	s.contains(s.open("/users/delete?name="+url.QueryEscape(name))(200), "The user was deleted.", "No users yet")
}

func TestDeletionKeepsLaterVersions(t *testing.T) {
	s := startWithSchemas(t)
	s.register("orders-value", remote.Schema{Text: orderV1})
	confirm := s.open("/subject/delete?name=orders-value")
	s.register("orders-value", remote.Schema{Text: orderV3})
	s.contains(confirm(422), "nothing was changed", "its 2 versions")
	s.contains(s.open("/subject/delete?name=orders-value")(200), "The versions were deleted.")
}

func TestEditedSchemaIsCheckedAgain(t *testing.T) {
	s := startWithSchemas(t)
	register := func(checked string) string {
		digest := digestSchema(&http.Request{URL: &url.URL{}, PostForm: url.Values{"subject": {"s"}, "schema": {checked}}})
		return s.post("/subject/new", 200, "subject", "s", "schema", orderV2, "action", "register", shownField, digest)
	}
	s.contains(register(orderV1), "Nothing was registered", "This schema is valid.")
	s.contains(register(orderV2), "The schema was registered.")
}

func TestWarningOfSchemaLoss(t *testing.T) {
	s := startWithSchemas(t)
	s.register("orders-value", remote.Schema{Text: orderV1})
	s.create("orders", 1)
	s.produce(&kgo.Record{Topic: "orders", Key: []byte(`{"id":1}`)})
	s.post("/topics/_schemas/settings", 200, "name", "retention.ms", "value", "-1")
	s.post("/topics/_schemas/settings", 200, "name", "cleanup.policy", "value", "compact,delete")
	for _, action := range []string{"/delete", "/empty?to=end"} {
		s.contains(s.get("/topics/_schemas"+action, 200), "schema registry", "can no longer be decoded", "Cancel Delete")
		s.lacks(s.get("/topics/orders"+action, 200), "schema registry")
	}
}
