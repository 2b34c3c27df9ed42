//go:build unix

package main

import (
	"html"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/internal/testkit/testwait"
	"weir/services/console"
)

var pageLink = regexp.MustCompile(`<a [^>]*href="(/[^"#]*)`)

// browse opens each page that the first one leads to, except those that skip matches.
func browse(get func(path string) string, skip *regexp.Regexp) map[string]bool {
	seen := map[string]bool{}
	for queue := []string{"/"}; len(queue) > 0; queue = queue[1:] {
		for _, link := range pageLink.FindAllStringSubmatch(get(queue[0]), -1) {
			if path := html.UnescapeString(link[1]); !seen[path] && !skip.MatchString(path) {
				seen[path], queue = true, append(queue, path)
			}
		}
	}
	return seen
}

func TestAuditOfConsole(t *testing.T) {
	t.Parallel()
	f := newAccessFixture(t, demands{password: true}, 3, "")
	ctx, pages := testwait.Context(t), f.urls["console"]
	allow := func(user int, op kadm.ACLOperation, on *kadm.ACLBuilder) {
		must(f.CreateACLs(ctx, on.Allow("User:"+restrictedName(user)).Operations(op).ResourcePatternType(kadm.ACLPatternLiteral)))
	}
	must(f.CreateTopic(ctx, 1, 1, nil, "readable"))
	must(f.kafka.ProduceSync(ctx, &kgo.Record{Topic: "readable", Value: []byte("\x00\x00\x00\x00\x01 has a hidden schema")}).First())
	f.admin.expect("POST", f.urls["registry"]+"/subjects/readable-value/versions", `{"schema":"\"string\""}`, 200, "id")
	allow(1, kadm.OpDescribe, kadm.NewACLs().Clusters())
	allow(2, kadm.OpDescribe, kadm.NewACLs().Groups("*"))
	for user := range 3 {
		allow(user, kadm.OpDescribe, kadm.NewACLs().Topics("hidden-spare"))
		allow(user, kadm.OpRead, kadm.NewACLs().Topics("readable"))
	}
	// The line of a real attempt follows all earlier ones.
	checkNoDenials := func(from int, user *visitor) {
		t.Helper()
		user.do("POST", pages+"/topics/hidden-spare/delete", "name=hidden-spare")
		f.awaitAudit(accessRow{}, from, user.name+`.* operation=DELETE .* request=DeleteTopics service=console topic=hidden-spare`)
		before, _, _ := strings.Cut(f.log()[from:], "operation=DELETE ")
		for _, line := range regexp.MustCompile(`.*result=denied.*`).FindAllString(before, -1) {
			t.Errorf("browsing causes a denial: %s", line)
		}
	}

	const repeats = `sort=|producers=|troubled=|/file\?`
	for user := range 3 {
		v, from := f.visitor(restrictedName(user)), len(f.log())
		v.await(pages+"/topics/readable", 200)
		get := func(path string) string { _, page := v.do("GET", pages+path, ""); return page }
		if seen := browse(get, regexp.MustCompile(repeats)); !seen["/topics/hidden-spare/usage"] || seen["/acls"] != (user == 1) {
			t.Errorf("%s finds only %v", v.name, seen)
		}
		checkNoDenials(from, v)
	}

	// A console outside the broker has only the authorized operations that brokers report.
	f.addUser("outside")
	v, from := f.visitor("outside"), len(f.log())
	must(f.CreateACLs(ctx, kadm.NewACLs().Allow("User:outside").Topics("hidden-spare").Operations(kadm.OpDescribe).
		ResourcePatternType(kadm.ACLPatternLiteral)))
	v.login.Mechanism = "SCRAM-SHA-256"
	v.await(pages+"/topics/hidden-spare/partitions", 200)
	outside := must(console.New(console.Config{Dial: v.dial, Client: client.Properties{"bootstrap.servers": f.kafka.OptValue(kgo.SeedBrokers).([]string)[0]}}))
	defer outside.Close()
	seen := browse(func(path string) string {
		w := httptest.NewRecorder()
		outside.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		return w.Body.String()
	}, regexp.MustCompile(repeats))
	if !seen["/topics/hidden-spare/usage"] {
		t.Errorf("the standalone console shows only %v", seen)
	}
	checkNoDenials(from, v)

	v.do("GET", pages+"/subject?name=hidden-subject", "")
	f.awaitAudit(accessRow{}, from, `User:outside .* listener=registry .*hidden-subject result=denied .* service=console`)
	f.admin.do("POST", pages+"/login", "user=admin&password="+anyPassword)
	f.awaitAudit(accessRow{}, 0, `access granted.* principal=User:admin .* operation=Login result=ok request="POST /login" service=console`)
	f.admin.do("GET", pages+"/trace/events?client=billing", "")
	f.awaitAudit(accessRow{}, 0, `access granted.* principal=User:admin .* operation=Trace .*client=billing`)
}
