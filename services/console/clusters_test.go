package console

import (
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
)

// severalClusters starts the console of two clusters, and of a third that does not answer.
func severalClusters(t *testing.T) (staging, production *setup) {
	t.Helper()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { silent.Close() })
	var configs []Config
	var all []*setup
	for _, name := range []string{"staging", "production"} {
		b := brokertest.Start(t)
		s := show(t, Config{}, b.Addr())
		configs = append(configs, Config{Cluster: name, Client: client.Properties{"bootstrap.servers": b.Addr()}})
		all = append(all, s)
	}
	configs = append(configs,
		Config{Cluster: "silent", Client: client.Properties{"bootstrap.servers": silent.Addr().String()}},
		Config{Cluster: "secured", Client: client.Properties{"bootstrap.servers": silent.Addr().String(),
			"security.protocol": "SASL_PLAINTEXT"}})
	pages, err := NewClusters(configs)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pages.Close)
	for _, s := range pages.consoles {
		s.searchTime = patience // the machine may be busy
	}
	server := httptest.NewServer(pages)
	t.Cleanup(server.Close)
	for _, s := range all {
		s.url = server.URL
	}
	return all[0], all[1]
}

// Every link and form of a page names the cluster of the page, whatever users have written.
func TestLinksNameTheirCluster(t *testing.T) {
	staging, production := severalClusters(t)
	production.create("orders", 2)
	const text = `<a href="/topics/x"> href="/topics/y" action="/z`
	production.produce(&kgo.Record{Topic: "orders", Value: []byte(text)})
	address := regexp.MustCompile(`(?:href|action|src|data-further|data-follow|data-events)="(/[^"]*)"|url=(/[^"]*)"`)
	const home = "/clusters/production"
	for _, path := range []string{"/", "/topics/orders", "/topics/orders?order=live", "/topics/orders/partitions",
		"/topics/orders/usage", "/topics/orders/settings", "/topics/orders/produce", "/topics/orders/delete",
		"/topics/orders/empty", "/topics/orders/0/0", "/brokers", "/brokers/1", "/groups", "/users", "/users/new", "/acls",
		"/quotas", "/move", "/create", "/schemas"} {
		page := production.source(home+path, 200)
		found := address.FindAllStringSubmatch(page, -1)
		if len(found) < 10 {
			t.Errorf("%s has only the links %q", path, found)
		}
		for _, f := range found {
			link := f[1] + f[2]
			others := regexp.MustCompile(`^/clusters/(staging|silent|secured)/[a-z]*$`)
			if !strings.HasPrefix(link, home+"/") && !others.MatchString(link) {
				t.Errorf("%s has the link %s", path, link)
			}
		}
	}
	production.contains(production.get(home+"/topics/orders/0/0", 200), text)
	production.contains(production.source(home+"/groups", 200), `href="/clusters/staging/groups"`, `aria-current="true">production`)
	production.contains(production.source("/clusters/secured/groups", 401), `action="/clusters/secured/login"`)

	staging.contains(production.post(home+"/create", 200, "name", "new"), "The topic was created.")
	production.contains(production.get(home+"/", 200), "new", "orders")
	staging.lacks(staging.get("/clusters/staging/", 200), "new ")
}

// Addresses without a cluster mean the first, and then name it. Those of a cluster that the console
// no longer has show no other cluster.
func TestAddressesWithoutCluster(t *testing.T) {
	staging, production := severalClusters(t)
	staging.create("only-staging", 1)
	production.create("only-production", 1)
	for address, want := range map[string]string{
		"/topics/only-staging?order=oldest":          "/clusters/staging/topics/only-staging?order=oldest",
		"/clusters/production":                       "/clusters/production/",
		"/clusters/production//groups?search=x":      "/clusters/production/groups?search=x",
		"/clusters/production/brokers/..//groups":    "/clusters/production/groups",
		"/clusters/production//clusters/staging/":    "/clusters/production/clusters/staging/",
		"/clusters/production/%2e%2e/staging/groups": "/clusters/production/%2e%2e/staging/groups",
	} {
		resp, err := http.Get(staging.url + address)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if got := resp.Request.URL.RequestURI(); got != want {
			t.Errorf("%s leads to %s, want %s", address, got, want)
		}
	}
	staging.contains(staging.post("/create", 200, "name", "from-an-old-form"), "The topic was created.")
	staging.contains(staging.get("/", 200), "from-an-old-form", "only-staging")
	gone := staging.source("/clusters/old/topics/only-staging", 404)
	staging.contains(gone, "This console has no cluster “old”", `href="/clusters/staging/"`, `href="/clusters/production/"`)
	staging.lacks(gone, "Partitions", `href="/"`, `href="/static`)
	staging.post("/clusters/old/create", 404, "name", "nowhere")
	staging.lacks(staging.get("/", 200), "nowhere")
}

// A page of a cluster is there while those of another cluster still wait for its brokers.
func TestSilentCluster(t *testing.T) {
	staging, _ := severalClusters(t)
	waiting, cancel := make(chan error, 8), make([]func() error, 0, 8)
	for range cap(waiting) {
		conn, err := net.Dial("tcp", strings.TrimPrefix(staging.url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		cancel = append(cancel, conn.Close)
		fmt.Fprint(conn, "GET /clusters/silent/ HTTP/1.1\r\nHost: localhost\r\nX-Refresh: 1\r\n\r\n")
		go func() {
			_, err := conn.Read(make([]byte, 1))
			waiting <- err
		}()
	}
	staging.contains(staging.get("/clusters/staging/", 200), "No topics yet")
	select {
	case err := <-waiting:
		t.Errorf("a cluster that does not answer has a page: %v", err)
	default:
	}
	for _, end := range cancel {
		_ = end()
	}
}

func TestClusterNames(t *testing.T) {
	servers := client.Properties{"bootstrap.servers": "127.0.0.1:1"}
	for _, names := range [][]string{{}, {""}, {"a", "a"}, {"a/b"}, {".."}, {"<b>"}} {
		var all []Config
		for _, name := range names {
			all = append(all, Config{Cluster: name, Client: servers})
		}
		if c, err := NewClusters(all); err == nil {
			c.Close()
			t.Errorf("clusters can have the names %q", names)
		}
	}
}

// A login is for one cluster, also if two names lead to the same brokers.
func TestLoginsOfClusters(t *testing.T) {
	servers := strings.Join(secured(t).brokers(), ",")
	var configs []Config
	for _, name := range []string{"a", "b"} {
		configs = append(configs, Config{Cluster: name,
			Client: client.Properties{"bootstrap.servers": servers, "security.protocol": "SASL_PLAINTEXT"}})
	}
	pages, err := NewClusters(configs)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pages.Close)
	server := httptest.NewServer(pages)
	t.Cleanup(server.Close)
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar}
	resp, err := browser.PostForm(server.URL+"/clusters/a/login", url.Values{"user": {"admin"}, "password": {"hush"}, "to": {"/groups"}})
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if path := resp.Request.URL.Path; path != "/clusters/a/groups" || resp.StatusCode != 200 {
		t.Errorf("the login leads to %s with status %d", path, resp.StatusCode)
	}
	for path, want := range map[string]int{"/clusters/a/": 200, "/": 200, "/clusters/b/": 401} {
		resp, err := browser.Get(server.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s: status %d, want %d", path, resp.StatusCode, want)
		}
	}
}
