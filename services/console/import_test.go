package console

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// send sends lines of a file, as the script of the page does.
func (s *setup) send(action string, line int, lines string) (result importedLines) {
	s.Helper()
	resp, err := http.Post(fmt.Sprintf("%s/topics/orders/import?action=%s&line=%d", s.url, action, line),
		"application/x-ndjson", strings.NewReader(lines))
	if err != nil {
		s.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&result); err != nil {
		s.Fatal(err)
	}
	return result
}

// A file is checked before it is written. The first records are shown as text.
func TestImport(t *testing.T) {
	s := start(t)
	s.create("orders", 3)
	s.contains(s.get("/topics/orders/produce", 200), "produce records from a file")
	s.contains(s.get("/topics/orders/import", 200), "Produce records from a file")

	lines := "\ufeff" + `{"key":"a","value":"<b>tea</b>\u202e","headers":{"x":"y"},"time":"2026-01-02T03:04:05Z"}` + "\r\n" +
		`{"value":null,"key":"b"}` + "\n" + `{"valueBase64":"AP8="}`
	checked := s.send("check&keep-time=1", 1, lines)
	if checked.Records != 3 || checked.Mistake != "" {
		t.Errorf("checked: %+v", checked)
	}
	s.contains(checked.Rows, "2026-01-02", "&lt;b&gt;tea&lt;/b&gt;\\u202e", "1 header", "now", "null", "00 ff")
	for range 15 {
		lines += "\n" + `{"value":"more"}`
	}
	if n := strings.Count(s.send("check&keep-time=1", 1, lines).Rows, "<tr>"); n != importShown {
		t.Errorf("%d records are shown", n)
	}
	if later := s.send("check", 19, `{"value":"x"}`); later.Rows != "" || later.Records != 1 {
		t.Errorf("later lines: %+v", later)
	}
	wrong := s.send("check", 100, `{"value":"x"}`+"\n"+`{"value":`)
	if wrong.Records != 1 || !strings.HasPrefix(wrong.Mistake, "line 101: ") {
		t.Errorf("a mistake: %+v", wrong)
	}
	s.contains(s.send("write", 1, `{"value":"x"}`+"\n{\"value\":\"Z\xfcrich\"}").Mistake, "line 2: the text is not UTF-8")
	if wrong = s.send("write", 1, `{"value":"x"}`+"\n"+`{"value":`); wrong.Records != 0 || !strings.HasPrefix(wrong.Mistake, "line 2: ") {
		t.Errorf("a mistake in a file that was not checked: %+v", wrong)
	}
	s.contains(s.get("/topics/orders", 200), "No records yet")

	if written := s.send("write&keep-time=1", 1, lines); written.Records != 18 || written.Mistake != "" {
		t.Errorf("written: %+v", written)
	}
	s.contains(s.get("/topics/orders?key=a&order=oldest", 200), "Found 1 record among 18 records.", "2026-01-02 03:04:05", "<b>tea</b>")
}

// A record that the broker refuses is named by its line, and a missing permission by its name.
func TestRefusedImport(t *testing.T) {
	s := secured(t)
	s.post("/create", 200, "name", "orders", "settings", "max.message.bytes=2000")
	large := ""
	for len(large) < 5000 { // compression does not help
		large += rand.Text()
	}
	refused := s.send("write", 5, `{"value":"small"}`+"\n"+`{"value":"`+large+`"}`)
	if !strings.HasPrefix(refused.Mistake, "line 6: the record is too large") || refused.Records != 0 {
		t.Errorf("a large record: %+v", refused)
	}
	s.post("/users/new", 200, "name", "bob", "password", "hush")
	s.post("/acls", 200, "permission", "allow", "principal", "bob", "operation", "describe", "resource", "topic",
		"name", "orders", "pattern", "literal")
	bob := show(t, Config{Client: loginAs("bob")}, s.brokers()...)
	if denied := bob.send("write", 1, `{"value":"x"}`); denied.Records != 0 || denied.Mistake != "Your user lacks Write on the topic." {
		t.Errorf("without the permission: %+v", denied)
	}
	// Without DescribeConfigs, only the broker knows the limits.
	s.post("/acls", 200, "permission", "allow", "principal", "bob", "operation", "write", "resource", "topic",
		"name", "orders", "pattern", "literal")
	lines := `{"value":"small"}` + "\n" + `{"value":"` + large + `"}`
	s.contains(bob.send("check", 5, lines).Warnings["limits"], "cannot be read")
	refused = bob.send("write", 5, lines)
	if !strings.HasPrefix(refused.Mistake, "line 6: the record is too large") || len(refused.Report) != 3 ||
		!strings.HasSuffix(refused.Report[1], "6") {
		t.Errorf("a large record that was not checked: %+v", refused)
	}
	s.contains(bob.send("write", 5, `{"value":1,"time":"2200-01-01T00:00:00Z"}`).Mistake, "line 5: a timestamp is further")
	readOnly := show(t, Config{Client: loginAs("admin"), ReadOnly: true}, s.brokers()...)
	readOnly.contains(readOnly.get("/topics/orders/import", 403), "This console is read-only")
}

func TestImportWithTheCurrentTime(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	const old = `{"value":"tea","time":"2001-02-03T04:05:06Z"}`
	s.contains(s.send("write", 1, old).Mistake, "retention.ms", "“Use the current time” or “Keep old timestamps”")
	s.lacks(fmt.Sprint(s.send("write&current-time=1", 1, old)), "retention")
	s.lacks(s.get("/topics/orders/0/0", 200), "2001-")
}

func TestImportOfKcatBytes(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	s.send("write", 1, "{\"offset\":0,\"key\":\"k\",\"payload\":\"\\u0000\xc8\"}\n")
	s.stored("orders", "0/0", []byte("k"), []byte("\x00\xc8"))
}
