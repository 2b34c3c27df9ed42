package file

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/security/securitytest"
)

func write(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "proxy.yaml")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestRead(t *testing.T) {
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	cert, key := ca.Issue(t, "server", "kafka.test")
	name := write(t, `
clusters:
  - name: orders
    upstream: [kafka-1:9092, kafka-2:9092]
    listen: 127.0.0.1:19092
    base-port: "19100"
    filters:
      - read-only
      - audit:
          file: `+filepath.Join(dir, "audit.log")+`
  - name: two
    upstream:
      - other:9092
    listen: :29092
    mode: sni
    advertise: kafka.test
    tls: {cert: `+cert+`, key: `+key+`}
    upstream-tls: {ca: `+ca.File+`}
`)
	f, err := Read(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	a, b := f.Clusters[0], f.Clusters[1]
	if a.Name != "orders" || len(a.Upstream) != 2 || a.BasePort != 19100 || len(a.Filters) != 2 || a.Single || a.SNI || a.TLS != nil {
		t.Errorf("%+v", a)
	}
	if !b.SNI || b.TLS == nil || b.UpstreamTLS == nil || b.Advertise != "kafka.test" {
		t.Errorf("%+v", b)
	}
	if f.CurrentState() != f.ReadState() {
		t.Error("something has changed")
	}
	if err := os.WriteFile(cert, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if f.CurrentState() == f.ReadState() {
		t.Error("a certificate that has changed is not seen")
	}
}

// TestProblems checks that all mistakes are reported at once, each with its line.
func TestProblems(t *testing.T) {
	for text, want := range map[string]string{
		"":                                       "the file is empty",
		"clusters:\n  - name: [":                 "2: did not find expected node content",
		"clusters:\n- name: a\n\tlisten: :1":     "3: this line is indented with a tab",
		"status:\u00a0:1\nclusters: []":          "1: this line contains a no-break space",
		"```yaml\nclusters: []\n```":             "1: this line is Markdown",
		"clusters:\n- name: ü\n  listen: \xfc\n": "3: the text is not UTF-8",
		"clusters: {}":                           "1: want a list here",
		"clusters: []":                           "1: no cluster is configured",
		"x: 1\nclusters:\n- upstream: [a:1]\n  listen: :1\n  listn: 2": `1: unknown key "x": want one of clusters
5: unknown key "listn": want one of name, upstream, listen`,
		"clusters:\n- upstream: [a:1]\n  listen: :1\n- upstream: [a]\n  listen: :1\n- listen: x\n  name: c\n": `4: cluster name "" is already used on line 2
5: listen address :1 is already used on line 3
4: invalid upstream "a": want host:port
6: no upstream address is configured`,
		"clusters:\n- upstream: [a:1]\n  listen: :1\n  base-port: many\n  listen: :2\n  mode: both": `4: invalid value "many": want an integer
5: duplicate key "listen": it is already set on line 3
6: invalid mode "both": want ports, single or sni`,
		"clusters:\n- upstream: [a:1]\n  listen: :1\n  filters:\n  - nope\n  - chaos:\n      faults:\n      - rate: x\n  - chaos:\n      faults: [{rate: 2}]\n  - {a: 1, b: 2}\n  - audit: {keys: [Nope]}": `5: unknown filter "nope": want one of access, audit, chaos, emulate, encrypt, mask, policy, rate-limit, read-only, schemas, shadow, tenant
8: invalid value "x": want a number
9: filter chaos: fault 1: invalid rate 2
11: want the name of a filter
12: filter audit: unknown API "Nope"`,
		"clusters:\n- {name: a, upstream: [a:1], listen: ':1', filters: [{tenant: {prefix: a.}}]}\n- {name: b, upstream: [b:1, a:1], listen: ':2', filters: [{tenant: {prefix: a.b.}}]}\n" +
			"- {name: c, upstream: [c:1], listen: ':3', filters: [{tenant: {prefix: a.b.}}]}": `3: the prefixes "a.b." and "a." (line 2) of two tenants`,
		"clusters:\n- upstream: [a:1]\n  listen: :1\n  tls: {cert: /none}\n": "4: a certificate and its key must be set together",
		"clusters:\n- &a\n  upstream: [a:1]\n- *a\n":                         "4: anchors and aliases are not supported",
		// The parser reports the beginning of the list or mapping.
		"clusters:\n- upstream: [a:1]\n  tls:\n    cert: a\n   key: b\n":                             "5: did not find expected key: the indentation",
		"clusters:\n  - name: a\n  upstream: [a:1]\n":                                                "3: did not find expected '-' indicator: the indentation",
		"clusters:\n- name: a\n  upstream: [${KAFKA}]\n  listen: :1\n":                               "3: did not find expected ',' or ']': variables such as ${NAME} are not expanded",
		"clusters:\n- name: a\n  upstream: [\n    a:1\n  ]\n  listen: 'x\n\n":                        "6: found unexpected end of stream",
		"clusters:\n- upstream: [a:1]\n  listen: :1\n---\nclusters: []\n":                            "5: a second YAML document",
		"clusters:\n- upstream: [a:1]\n  listen: :1\n  advertise: http://x\n":                        `4: invalid advertise "http://x": want a host, or host:port`,
		"clusters:\n- upstream: [a:1]\n  listen: :1\n  tls: {cert: nowhere.crt, key: nowhere.key}\n": "open " + fullPath("nowhere.crt"),
		"clusters:\n- upstream: [a:1]\n  listen: :1\n  filters:\n  - audit:\n    file: x\n":          "6: indent the settings of the filter audit further than its name",
		"clusters: [1, null]": `1: want a mapping here`,
		"- 1":                 "1: want a mapping here, with the keys clusters",
	} {
		name := write(t, text)
		err := Check(name)
		if err == nil {
			t.Errorf("%q is accepted", text)
			continue
		}
		got := strings.ReplaceAll(err.Error(), name+":", "")
		for _, line := range strings.Split(want, "\n") {
			if !strings.Contains(got, line) {
				t.Errorf("%q: no %q in\n%s", text, line, got)
			}
		}
	}
	if err := Check(write(t, "---\nclusters:\n- upstream: [a:1]\n  listen: :1\n---\n# nothing\n")); err != nil {
		t.Errorf("an empty second document: %v", err)
	}
	if err := Check(filepath.Join(t.TempDir(), "none")); err == nil {
		t.Error("a missing file is accepted")
	}
}

// TestDocumented checks that docs/reference/proxy.md explains every key of a configuration file, that every
// filter has a page, and that all examples are valid.
func TestDocumented(t *testing.T) {
	guide, doc := page(t, "operate/proxy.md"), page(t, "reference/proxy.md")
	page(t, "operate/switching.md")
	page(t, "operate/routing.md")
	for _, of := range []reflect.Type{reflect.TypeFor[document](), reflect.TypeFor[cluster](), reflect.TypeFor[listenerTLS](), reflect.TypeFor[upstreamTLS](), reflect.TypeFor[brokerAddress](), reflect.TypeFor[sasl](), reflect.TypeFor[user](), reflect.TypeFor[credentials]()} {
		for _, key := range yamlKeys(of) {
			if !strings.Contains(doc, "`"+key+"`") {
				t.Errorf("docs/reference/proxy.md does not explain %s", key)
			}
		}
	}
	_, routing, _ := strings.Cut(doc, "\n## Routes\n")
	routing, _, _ = strings.Cut(routing, "\n## ")
	for _, key := range slices.Concat(yamlKeys(reflect.TypeFor[route]()), yamlKeys(reflect.TypeFor[renamedTopic]())) {
		if !strings.Contains(routing, "`"+key+"`") {
			t.Errorf("docs/reference/proxy.md does not explain the route key %s", key)
		}
	}
	for name := range filterFactories {
		if own := page(t, "reference/filters/"+name+".md"); !strings.Contains(own, "```yaml\n- "+name) || !strings.Contains(own, "```console\n$ ") {
			t.Errorf("docs/reference/filters/%s.md has no runnable example", name)
		}
		if !strings.Contains(guide, "/filters/"+name+".md)") {
			t.Errorf("docs/operate/proxy.md has no link to the page of filter %s", name)
		}
	}
}

// page returns a page of docs and validates its examples.
func page(t *testing.T, name string) string {
	t.Helper()
	doc, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	cert, key := ca.Issue(t, "proxy")
	revoked := filepath.Join(dir, "revoked.crl")
	if err := os.WriteFile(revoked, ca.Revoke(t, time.Now().Add(time.Hour)), 0o600); err != nil {
		t.Fatal(err)
	}
	files := strings.NewReplacer("clients-ca.pem", ca.File, "proxy.pem", cert, "proxy.key", key, "revoked.crl", revoked)
	keys := write(t, "first MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=\n")
	for _, e := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(doc), -1) {
		text := files.Replace(strings.ReplaceAll(e[1], "key-file: keys.txt", "key-file: "+keys))
		if !strings.HasPrefix(text, "clusters:") { // a filter alone
			text = "clusters:\n- upstream: [a:1]\n  listen: :1\n  filters:\n  " + strings.ReplaceAll(text, "\n", "\n  ")
		}
		if err := Check(write(t, text)); err != nil {
			t.Errorf("docs/%s: %s\n%v", name, e[1], err)
		}
	}
	return string(doc)
}

func FuzzFile(f *testing.F) {
	f.Add([]byte("clusters:\n- upstream: [a:1]\n  listen: :1\n  filters:\n  - chaos:\n      faults: [{rate: 2}]\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		x := &File{checking: true}
		x.parse(text)
	})
}
