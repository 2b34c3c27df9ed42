package console

import (
	"html"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// editConfig sends the form of a config as a browser does. It returns the page's text, and what confirms its plan.
func (s *setup) editConfig(path string, fields ...string) (text string, confirm func(want int) string) {
	s.Helper()
	values := url.Values{shownField: {""}}
	for i := 0; i < len(fields); i += 2 {
		values.Set(fields[i], fields[i+1])
	}
	resp, err := http.PostForm(s.url+path, values)
	if err != nil {
		s.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		s.Fatal(err)
	}
	var planned []string
	for _, field := range hiddenField.FindAllStringSubmatch(string(body), -1) {
		planned = append(planned, field[1], html.UnescapeString(field[2]))
	}
	return strings.ReplaceAll(html.UnescapeString(string(body)), "\u202f", " "),
		func(want int) string { return s.post(path, want, planned...) }
}

// createAged creates a topic with records that are 50, 30 and 10 minutes old.
func (s *setup) createAged(topic, configs string) {
	s.Helper()
	s.post("/create", 200, "name", topic, "settings", configs)
	for _, age := range []time.Duration{50, 30, 10} {
		s.produce(&kgo.Record{Topic: topic, Key: []byte("k"), Timestamp: time.Now().Add(-age * time.Minute)})
	}
}

const (
	noPlan  = "The config was changed."
	noneYet = "No existing record is affected yet."
)

func TestWhichConfigsNeedAPlan(t *testing.T) {
	s := start(t, brokertest.Set("log.retention.minutes", "40"), brokertest.Set("log.retention.check.interval.ms", "86400000"))
	for i, c := range []struct{ configs, name, value, want string }{
		{"", "retention.ms", "30", "up to 3 existing records"},
		{"", "retention.ms", "20 minutes", "up to 2 existing records"},
		{"", "retention.ms", "7 days", noPlan},
		{"", "retention.ms", "-1", noPlan},
		{"retention.ms=-1", "retention.ms", "1h", noneYet},
		{"retention.ms=1d", "retention.ms", "", "up to 1 existing record."}, // the default is in minutes
		{"retention.ms=35m", "retention.ms", "", noPlan},
		{"", "retention.bytes", "10", "up to 3 existing records"},
		{"", "retention.bytes", "1GB", noneYet},
		{"retention.bytes=1GB", "retention.bytes", "2GB", noPlan},
		{"", "cleanup.policy", "compact", "up to 3 existing records"},
		{"cleanup.policy=compact", "cleanup.policy", "compact,delete", "up to 1 existing record."},
		{"cleanup.policy=compact", "cleanup.policy", "", "older than 40 minutes"},
		{"cleanup.policy=compact\nretention.ms=-1", "cleanup.policy", "compact,delete", noPlan},
		{"cleanup.policy=compact,delete", "cleanup.policy", "delete", noPlan},
		{"cleanup.policy=compact", "retention.ms", "30", noPlan},
		{"cleanup.policy=compact\nmin.compaction.lag.ms=1d", "min.compaction.lag.ms", "", "Compaction deletes more"},
		{"cleanup.policy=compact", "delete.retention.ms", "1", "Compaction deletes more"},
		{"", "delete.retention.ms", "1", noPlan},
		{"", "segment.ms", "1h", noPlan},
		{"", "retention.ms", "soon", "specify milliseconds"},
	} {
		topic := "t" + count(i)
		s.createAged(topic, c.configs)
		fields := []string{"name", c.name, "value", c.value}
		if c.value == "" {
			fields = append(fields, "default", "1")
		}
		if text, _ := s.editConfig("/topics/"+topic+"/settings", fields...); !strings.Contains(text, c.want) {
			_, content, _ := strings.Cut(text, "<main")
			t.Errorf("%+v: %.700s", c, content)
		}
	}
}

func TestRetentionPlanIsCheckedAgain(t *testing.T) {
	s := start(t)
	s.createAged("a", "")
	const path = "/topics/a/settings"
	shorten := func() func(int) string {
		_, confirm := s.editConfig(path, "name", "retention.ms", "value", "1h")
		return confirm
	}
	confirm := shorten()
	s.contains(s.get(path, 200), "overrides no configs")
	s.post(path, 200, "name", "retention.ms", "value", "1d")
	s.contains(confirm(422), "Set retention.ms of topic a to 3600000?", "nothing was changed")
	confirm = shorten()
	s.post("/topics/a/delete", 200)
	s.post("/create", 200, "name", "a", "settings", "retention.ms=1d")
	s.contains(confirm(422), "nothing was changed")
	confirm = shorten()
	s.post("/topics/a/produce", 200, "value", "new")
	s.contains(confirm(200), noPlan, "retention.ms 3600000")
}

func TestRetentionOfBrokers(t *testing.T) {
	s := start(t, brokertest.Set("log.retention.check.interval.ms", "86400000"))
	shorten := func(broker string) (string, func(int) string) {
		return s.editConfig("/brokers/1", "name", "log.retention.ms", "value", "20m", "broker", broker)
	}
	text, confirm := shorten("")
	s.contains(text, "of all brokers", noneYet)
	s.createAged("inherits", "")
	s.createAged("overrides", "retention.ms=1d")
	s.contains(confirm(422), "nothing was changed", "up to 2 existing records", "inherits up to 2")
	s.post("/brokers/1", 200, "name", "log.retention.ms", "value", "1d", "broker", "1")
	text, _ = shorten("")
	s.contains(text, noPlan, "This broker keeps its own value")
	text, confirm = s.editConfig("/brokers/1", "name", "log.retention.ms", "default", "1", "broker", "1")
	s.contains(text, "Reset log.retention.ms of broker 1", "older than 20 minutes", "up to 2 existing records")
	s.lacks(text, "overrides")
	s.contains(confirm(200), noPlan, "1200000 20 minutes dynamic cluster default")
}

// A topic's description omits a default in hours, and the user may not ask the brokers.
func TestResetToUnreadableRetention(t *testing.T) {
	admin := secured(t)
	admin.post("/users/new", 200, "name", "bob", "password", "hush")
	admin.post("/create", 200, "name", "a", "settings", "retention.ms=1d")
	admin.post("/acls", 200, "permission", "allow", "principal", "bob", "operation", "all", "resource", "topic",
		"name", "a", "pattern", "literal")
	bob := show(t, Config{Client: loginAs("bob")}, admin.brokers()...)
	text, confirm := bob.editConfig("/topics/a/settings", "name", "retention.ms", "default", "1")
	bob.contains(text, "The default may be shorter.")
	bob.contains(confirm(200), noPlan)
	text, _ = bob.editConfig("/topics/a/settings", "name", "retention.ms", "value", "8d")
	bob.contains(text, noPlan)
}

func TestRetentionOfInternalTopic(t *testing.T) {
	s := start(t)
	s.post("/create", 200, "name", "_schemas", "settings", "cleanup.policy=compact")
	s.contains(s.post("/topics/_schemas/settings", 422, "name", "cleanup.policy", "value", "delete"),
		"Nothing was changed without a confirmation.", "can no longer be decoded")
}

func TestUncleanElectionsNeedAPlan(t *testing.T) {
	const name, plan = "unclean.leader.election.enable", "even if they were acknowledged"
	s := start(t)
	s.post("/create", 200, "name", "a", "settings", name+"=false")
	for _, c := range []struct {
		path, want string
		fields     []string
	}{
		{"/topics/a/settings", plan, []string{"value", "TRUE"}},
		{"/topics/a/settings", noPlan, []string{"value", "false"}},
		{"/brokers/1", noPlan, []string{"value", "false", "broker", "1"}},
		{"/brokers/1", plan, []string{"value", "true"}}, // a dedicated controller ignores the broker's own value
		{"/brokers/1", plan, []string{"default", "1", "broker", "1"}},
		{"/topics/a/settings", plan, []string{"default", "1"}},
		{"/brokers/1", noPlan, []string{"default", "1"}},
	} {
		text, confirm := s.editConfig(c.path, append(c.fields, "name", name)...)
		if !strings.Contains(text, c.want) {
			t.Fatalf("%+v: %s", c, text)
		}
		if c.want == plan {
			s.contains(confirm(200), noPlan)
		}
	}
}
