package console

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
)

// post sends a form, and returns the text of the page that follows. fields are names and values.
func (s *setup) post(path string, want int, fields ...string) string {
	s.Helper()
	v := url.Values{}
	for i := 0; i < len(fields); i += 2 {
		v.Set(fields[i], fields[i+1])
	}
	resp, err := http.PostForm(s.url+path, v)
	if err != nil {
		s.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		s.Fatal(err)
	}
	if resp.StatusCode != want {
		s.Errorf("%s %v: status %d, want %d", path, fields, resp.StatusCode, want)
	}
	source := regexp.MustCompile(`(?s)<head>.*</head>|<[^>]*>`).ReplaceAllString(string(body), " ")
	return strings.Join(strings.Fields(html.UnescapeString(source)), " ")
}

func TestChangeTopics(t *testing.T) {
	s := start(t)
	s.contains(s.post("/create", 422, "name", "a b"), "Topic name is invalid")
	s.contains(s.post("/create", 422, "name", "a", "partitions", "many"), "The number of partitions must be a number.")
	s.contains(s.post("/create", 422, "name", "a", "settings", "retention.ms"),
		"Put = between the name and the value")
	s.contains(s.post("/create", 422, "name", "a", "settings", "no.such=1"), "no.such")
	s.contains(s.post("/create", 200, "name", "a", "partitions", "2", "settings", "retention.ms=5000\r\n"),
		"The topic was created.", "No records yet")
	s.contains(s.post("/create", 422, "name", "a"), "already exists")
	s.contains(s.get("/topics/a/settings", 200), "This topic overrides 1 config", "retention.ms", "5000", "topic config")

	s.contains(s.post("/topics/a/settings", 200, "name", "cleanup.policy", "value", "compact"),
		"The config was changed.", "This topic overrides 2 configs")
	s.contains(s.post("/topics/a/settings", 422, "name", "cleanup.policy", "value", "<b>"),
		"This topic overrides 2 configs", "<b>")
	s.contains(s.post("/topics/a/settings", 200, "name", "cleanup.policy", "default", "1"), "This topic overrides 1 config")
	s.contains(s.post("/topics/a/partitions", 200, "partitions", "3"), "The partitions were added.", "Partitions 3")
	s.contains(s.post("/topics/a/partitions", 422, "partitions", "1"), "Partitions 3", "1")

	s.contains(s.post("/topics/a/produce", 200, "key", "k", "value", "<script>alert(1)</script>", "headers",
		"source: test", "partition", "2"),
		"The record was produced.", "Partition 2, offset 0", "k", "<script>alert(1)</script>", "source", "test")
	s.contains(s.post("/topics/a/produce", 200, "key", "k", "null", "1"), "The record was produced.", "null")
	s.contains(s.post("/topics/a/produce", 422, "value", "v", "partition", "3"), "Topic a has no partition 3.")
	s.contains(s.post("/topics/a/produce", 422, "value", "v", "headers", "x"), "Put : or = between the name and the value")
	s.lacks(s.source("/topics/a", 200), "<script>alert")

	s.contains(s.get("/topics/a/delete", 200), "Delete a with up to 2 records?")
	s.contains(s.source("/create?like=a", 200), `name="partitions" type="number" min="1" value="3"`, "retention.ms=5000</textarea>")
	s.get("/create?like=b", 404)
	s.contains(s.post("/topics/a/delete", 200), "The topic was deleted.", "No topics yet")
	s.contains(s.post("/topics/a/delete", 404), "Topic a does not exist.")
	s.post("/create", 200, "name", "a")
	s.contains(s.post("/topics/a/produce", 200, "value", "to the new topic"), "The record was produced.",
		"to the new topic")
}

// The form of a setting says what it means, and takes amounts with a unit.
func TestEditSetting(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	s.contains(s.get("/topics/a/settings?edit=retention.ms", 200), "retention.ms", "604800000 7 days", "default",
		"Valid values: an integer of at least -1", "Default: 604800000", "Change")
	s.contains(s.source("/topics/a/settings?edit=message.timestamp.type", 200), "<option selected>CreateTime</option>",
		"<option>LogAppendTime</option>")
	s.contains(s.post("/topics/a/settings", 200, "name", "retention.ms", "value", "2d"),
		"The config was changed.", "This topic overrides 1 config", "retention.ms 172800000 2 days topic config")
	s.contains(s.source("/topics/a/settings?edit=retention.ms&sort=-name&search=ret", 200),
		`href="?edit=retention.ms&amp;search=ret&amp;sort=-name#edit"`, `value="172800000"`)
	s.contains(s.post("/topics/a/settings?edit=retention.ms", 422, "name", "retention.ms", "value", "soon"), "soon",
		"Change")
	s.lacks(s.get("/topics/a/settings?search=retention", 200), "cleanup.policy")
	s.contains(s.get("/topics/a/settings?search=<b>", 200), "No config contains “<b>”.")
}

// A page shows which records a form deletes, and the button deletes these.
func TestDeleteRecords(t *testing.T) {
	s := start(t)
	s.create("a", 2)
	s.contains(s.get("/topics/a/empty?to=end", 200), "No records match.")
	for i := range 10 {
		s.produce(&kgo.Record{Topic: "a", Partition: int32(i % 2), Value: fmt.Appendf(nil, "r%d", i), Timestamp: timeAt(i)})
	}
	s.contains(s.get("/topics/a/empty?to=end", 200), "This deletes up to 10 records.", "0 0 5 5", "1 0 5 5")
	s.contains(s.get("/topics/a/empty?to=offset&at=2&partition=1", 200), "This deletes up to 2 records.", "1 0 2 2")
	s.contains(s.get("/topics/a/empty?to=time&at=2023-11-14T22:13:24Z", 200), "This deletes up to 4 records.")
	s.contains(s.get("/topics/a/empty?to=time&at=noon", 422), "Enter a time")
	s.contains(s.get("/topics/a/empty?to=time&at=2200-01-01", 422), "is in the future", "choose “all records”")
	s.contains(s.get("/topics/a/empty?to=time&at=1969-12-31T23:59:59.999Z", 200), "No records match.")
	s.contains(s.get("/topics/a/empty?to=offset&at=6", 422), "beyond the end", "choose “all records”")
	s.get("/topics/a/empty?at=2", 422)
	s.contains(s.post("/topics/a/empty", 422, "offset", "a/1/6"), "nothing was changed")
	s.contains(s.get("/topics/a/empty?partition=7", 422), "Topic a has no partition 7.")
	s.contains(s.post("/topics/a/empty", 422), "There are no records to delete.")
	s.contains(s.post("/topics/a/empty", 200, "offset", "a/1/2"), "The records were deleted.", "0 1 1 1 0 5", "1 1 1 1 2 5")
	s.lacks(s.get("/topics/a", 200), "r1", "r3")
	s.contains(s.post("/topics/a/settings", 200, "name", "cleanup.policy", "value", "compact"), "The config was changed.")
	s.contains(s.post("/topics/a/empty", 422, "offset", "a/1/3"), "its cleanup.policy is compact",
		"First set retention.ms and retention.bytes to -1", "back to compact")
}

func TestChangeGroups(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	for i := range 5 {
		s.produce(&kgo.Record{Topic: "a", Value: []byte("x"), Timestamp: timeAt(i)})
	}
	if _, err := s.admin.CommitOffsets(t.Context(), "g", kadm.Offsets{"a": {0: {Topic: "a", At: 1}}}); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct{ place, text, want string }{
		{"end", "", "Lag 0"},
		{"start", "", "Lag 5"},
		{"offset", "3", "Lag 2"},
		{"offset", "300", "Lag 0"},
		{"time", "2023-11-14T22:13:21Z", "Lag 4"},
	} {
		s.contains(s.post("/group?id=g", 200, "to", x.place, "at", x.text), "The offsets were reset.", x.want)
	}
	s.contains(s.post("/group?id=g", 422, "to", "offset", "at", "x"), "Enter an offset")
	s.contains(s.post("/group?id=g", 422, "to", "time", "at", "2200-01-01"), "Lag 4", "is in the future")
	s.contains(s.post("/group?id=g", 422, "offset", "a/0/6"), "Lag 4", "nothing was changed")
	s.contains(s.post("/group?id=g", 422), "Choose earliest, latest, a time or an offset")
	s.contains(s.post("/group?id=g", 422, "to", "end", "topic", "b"), "Topic b does not exist.")
	s.contains(s.post("/group?id=g", 200, "action", "delete"), "The group was deleted.", "No groups yet")
}

// The page with the changes shows every partition of the topics, also those without a committed
// offset, and the button sets what the page shows.
func TestPreviewOffsets(t *testing.T) {
	s := start(t)
	s.create("a", 3)
	for i := range 12 {
		s.produce(&kgo.Record{Topic: "a", Partition: int32(i % 3), Value: []byte("x"), Timestamp: timeAt(i)})
	}
	_, err := s.admin.CommitOffsets(t.Context(), "g", kadm.Offsets{"a": {1: {Topic: "a", Partition: 1, At: 3}}})
	if err != nil {
		t.Fatal(err)
	}
	s.contains(s.get("/group/offsets?id=g&to=start", 200), "The group will read up to 3 records again.",
		"a 0 none 0 is set for the first time", "a 1 3 0 reads up to 3 records again", "a 2 none 0")
	s.contains(s.get("/group?id=g", 200), "Lag at least 1 ") // nothing has changed yet
	s.contains(s.get("/group/offsets?id=g&to=end", 200), "The group will skip up to 9 records.",
		"a 0 none 4 skips up to 4 records", "a 1 3 4 skips up to 1 record")
	s.contains(s.get("/group/offsets?id=g&to=time&at=noon", 422), "Enter a time", "Preview")
	s.get("/group/offsets?id=other&to=end", 404)
	s.contains(s.post("/group?id=g", 422, "offset", "a/x/1"), "a/x/1 is not")

	s.contains(s.post("/group?id=g", 200, "offset", "a/2/1"), "The offsets were reset.", "Lag at least 4 ")
	s.contains(s.post("/group?id=g", 200, "to", "end"), "The offsets were reset.", "Lag 0")
	committed, err := s.admin.FetchOffsets(t.Context(), "g")
	if err != nil || len(committed["a"]) != 3 {
		t.Errorf("the group has the offsets %v, %v; want one for each partition", committed, err)
	}
}

// A record that the topic would reject is shown with the reason.
func TestRefusedRecord(t *testing.T) {
	s := start(t)
	s.post("/create", 200, "name", "a", "settings", "cleanup.policy=compact")
	s.contains(s.post("/topics/a/produce", 422, "value", "v"), "The record has no key, which a compacted topic requires.")
}

// A mistake in a search leaves what was typed, and a record leads back to the search.
func TestKeepSearch(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	s.produce(&kgo.Record{Topic: "orders", Value: []byte("tea & milk")})
	wrong := s.source("/topics/orders?order=time&at=noon&text=tea", 400)
	s.contains(wrong, `value="noon"`, `value="tea"`, "Enter a time")

	const search = "text=tea+%26+milk"
	found := s.source("/topics/orders?"+search, 200)
	link := regexp.MustCompile(`/topics/orders/0/0\?search=[^"]*`).FindString(found)
	if link == "" {
		t.Fatalf("no link keeps the search:\n%s", found)
	}
	s.contains(html.UnescapeString(s.source(html.UnescapeString(link), 200)), `href="/topics/orders?`+search+`"`)
	s.contains(s.source("/topics/orders/0/0?search=%22%3E%3Cb%3E", 200), "/topics/orders?%22%3E%3Cb%3E=")
}

func TestUsersAndACLs(t *testing.T) {
	s := start(t)
	s.contains(s.get("/acls", 200), "Authorization is disabled")
	s.contains(s.post("/users/new", 422, "name", "ada"), "Enter a user name and a password.")
	s.contains(s.source("/users", 200), `href="/users/new"`)
	s.contains(s.get("/users/new", 200), "New user", "Add the user")
	s.contains(s.post("/users/new", 200, "name", "ada", "password", "secret"), "The password of ada was set.",
		"SCRAM-SHA-256, SCRAM-SHA-512")
	s.contains(s.post("/users/new", 422, "name", "ada", "password", "other"),
		"Change the password of ada ?", "User ada already exists. Its password was not changed.",
		"can no longer authenticate")
	s.lacks(s.post("/users", 422, "name", "ada", "password", "other"), "was set", "was deleted")
	s.contains(s.get("/users/new?name=ada", 200), "Change the password of ada ?")
	s.contains(s.post("/users/new", 200, "name", "ada", "password", "other", "replace", "1"),
		"The password of ada was set.")
	s.lacks(s.get("/users?done=user&of=everybody", 200), "everybody")
	s.contains(s.post("/users", 200, "name", "ada", "mechanisms", "SCRAM-SHA-256, SCRAM-SHA-512"),
		"The user was deleted.", "No users yet")

	s = start(t, brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("super.users", "User:ANONYMOUS"))
	s.contains(s.get("/acls", 200), "No ACLs yet")
	rule := []string{"permission", "deny", "principal", "ada", "operation", "read", "resource", "topic", "name", "pay",
		"pattern", "prefixed"}
	s.contains(s.post("/acls", 200, rule...), "The ACL was added.", "User:ada", "deny read",
		"topic with prefix pay")
	s.contains(s.post("/acls", 422, "permission", "allow", "resource", "topic", "pattern", "literal"), "Enter a principal")
	s.contains(s.post("/acls", 422, append(rule, "host", "any")...), "the ACL can never match", "or * for all")
	s.contains(s.post("/acls", 200, append(rule, "action", "delete")...), "The ACL was deleted.", "No ACLs yet")
}

// The page says as which user the brokers log in to each other, because a broker needs the new
// password of that user at its next start.
func TestUserOfTheBrokers(t *testing.T) {
	const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="hush";`
	s := startWith(t, client.Properties{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512",
		"sasl.jaas.config": login}, brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("security.inter.broker.protocol", "SASL_PLAINTEXT"),
		brokertest.Set("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
		brokertest.Set("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512"),
		brokertest.Set("listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config", login))
	s.contains(s.get("/users", 200), "The brokers authenticate to each other as admin", "admin SCRAM-SHA-512 configured in listener.name.")
	s.contains(s.post("/users/new", 422, "name", "admin ", "password", "other"), "Change the password of admin ?", "User admin already exists.")
	s.post("/users/new", 200, "name", "admin", "password", "hush", "replace", "1")
	const config = "the password in listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config"
	s.contains(s.get("/users/delete?name=admin", 400), config)
	s.contains(s.post("/users", 422, "name", "admin", "mechanisms", "SCRAM-SHA-256, SCRAM-SHA-512"), config, "admin SCRAM-SHA-256, SCRAM-SHA-512")
}

// A foreign web page can send a form through the browser of a user.
func TestForeignForms(t *testing.T) {
	s := start(t)
	for name, value := range map[string]string{"Origin": "http://foreign.example", "Sec-Fetch-Site": "cross-site"} {
		r, err := http.NewRequest(http.MethodPost, s.url+"/create", strings.NewReader("name=a"))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header.Set(name, value)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusForbidden {
			t.Errorf("%s: %s: status %d", name, value, resp.StatusCode)
		}
	}
	s.contains(s.get("/", 200), "No topics yet")
}

// A group has the settings of its type. They can be set before the first member joins.
func TestGroupSettings(t *testing.T) {
	s := start(t)
	const path = "/group/settings?id=a%2F%3Cb%3E"
	s.contains(s.get(path, 200), "a/<b>", "This group overrides no configs.", "consumer.session.timeout.ms", "share.auto.offset.reset latest")
	s.contains(s.source(path+"&edit=share.auto.offset.reset", 200), `name="value"`, "latest")
	s.contains(s.post(path, 200, "name", "share.auto.offset.reset", "value", "earliest"), "The config was changed.", "This group overrides 1 config",
		"share.auto.offset.reset earliest group config")
	s.contains(s.post(path, 200, "name", "consumer.session.timeout.ms", "value", "50s"), "This group overrides 2 configs", "50000 50 seconds group config")
	s.contains(s.post(path, 422, "name", "share.auto.offset.reset", "value", "never"), "never")
	s.contains(s.post(path, 200, "name", "share.auto.offset.reset", "default", "1"), "This group overrides 1 config")
	s.get("/group/settings", 404)
}
