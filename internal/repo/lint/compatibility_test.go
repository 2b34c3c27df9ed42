package lint

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/protocol"
)

// rewrite makes TestCompatibility write the page instead of comparing it. Review the changes like
// code.
var rewrite = flag.Bool("rewrite", false, "write docs/reference/compatibility.md instead of checking it")

const (
	compatibilityPage = "docs/reference/compatibility.md"
	nothingKnown      = "nothing known"
)

const compatibilityHead = `# Compatibility with Kafka

<!-- Generated from broker/internal/request/api.Table, protocol.APIs, config's tables and the comments that say "%s".
     Regenerate: go test ./internal/repo/lint -run TestCompatibility -rewrite -->

Weir speaks the protocol of Kafka 4.4. An API that Weir serves has the same versions as in Kafka.
An API that Weir does not serve is missing in ApiVersions, and Weir closes a connection that uses it,
as Kafka does with an unknown API.

`

var answerers = map[protocol.Answerer]string{
	protocol.AnyBroker:        "any broker",
	protocol.ThisBroker:       "this broker",
	protocol.PartitionLeader:  "partition leader",
	protocol.GroupCoordinator: "group coordinator",
	protocol.TxnCoordinator:   "transaction coordinator",
	protocol.ShareCoordinator: "share coordinator",
	protocol.Controller:       "controller",
}

// settings are the settings of one scope that do not act as in Kafka.
type settings struct {
	scope    string
	all      []string            // all settings of the scope
	rest     []string            // settings without an effect yet
	needless map[string][]string // settings that Weir does not need, by reason
}

// allSettings returns the settings in config's tables, except those that Kafka hides and
// that work as expected.
func allSettings() []settings {
	var out []settings
	for scope, name := range []string{config.BrokerScope: "broker", config.TopicScope: "topic", config.GroupScope: "group"} {
		s := settings{scope: name, needless: map[string][]string{}}
		for _, row := range config.Settings(config.Scope(scope)) {
			if row.Internal && (row.Honoured || row.Needless != "") {
				continue
			}
			s.all = append(s.all, row.Name)
			switch {
			case row.Honoured:
			case row.Needless != "":
				s.needless[row.Needless] = append(s.needless[row.Needless], row.Name)
			default:
				s.rest = append(s.rest, row.Name)
			}
		}
		out = append(out, s)
	}
	return out
}

// compatibility generates the page from the source.
func compatibility(t *tree, apis []protocol.API, all []settings) string {
	rows, _ := tableRows(t)
	served := map[int16]bool{}
	for _, r := range rows {
		served[r.key] = true
	}
	perKey, elsewhere := gather(t)

	var missing []protocol.API
	var inner []string // keys that Kafka offers only to its own brokers and controllers
	for _, a := range apis {
		switch {
		case served[a.Key]:
		case a.Listeners&protocol.OnBroker != 0:
			missing = append(missing, a)
		default:
			inner = append(inner, fmt.Sprintf("%s (%d)", a.Name, a.Key))
		}
	}

	var b strings.Builder
	fmt.Fprintf(&b, compatibilityHead, differsMark)
	b.WriteString(compatibilityClients)
	fmt.Fprintf(&b, "## Served: %d of %d keys for clients\n\n", len(served), len(served)+len(missing))
	b.WriteString("| Key | Name | Versions | Served by | Differences from Kafka |\n|---|---|---|---|---|\n")
	for _, a := range apis {
		if served[a.Key] {
			fmt.Fprintf(&b, "| %d | %s | %s | %s | %s |\n", a.Key, a.Name, versions(a), answerers[a.Answers], cell(perKey[a.Key]))
		}
	}

	if len(inner) > 0 {
		b.WriteString("\nWeir does not serve the keys that only Kafka's own brokers and controllers send each other: " + strings.Join(inner, ", ") + ".\n")
	}

	b.WriteString("\n## Other differences\n\n")
	if len(elsewhere) == 0 {
		b.WriteString("None known.\n")
	}
	for _, d := range elsewhere {
		b.WriteString("* " + sentence(d) + "\n")
	}

	b.WriteString(compatibilityStart)
	b.WriteString("\n## Configs\n\nWeir accepts, validates and describes every config of Kafka 4.4. All of them act as in Kafka, except these:\n\n")
	b.WriteString("| Config | Effect in Weir |\n|---|---|\n")
	for _, s := range all {
		for _, why := range slices.Sorted(maps.Keys(s.needless)) {
			fmt.Fprintf(&b, "| %s: %s | not needed: %s |\n", s.scope, s.names(s.needless[why]), why)
		}
	}
	for _, s := range all {
		if len(s.rest) > 0 {
			fmt.Fprintf(&b, "| %s: %s | none yet; the broker logs a line at start when one of them is set |\n", s.scope, s.names(s.rest))
		}
	}

	if len(missing) > 0 {
		b.WriteString("\n## Not served yet\n\n")
		b.WriteString("| Key | Name | Versions in Kafka | Served by |\n|---|---|---|---|\n")
		for _, a := range missing {
			fmt.Fprintf(&b, "| %d | %s | %s | %s |\n", a.Key, a.Name, versions(a), answerers[a.Answers])
		}
	}
	return b.String()
}

// names joins the names of settings. If all settings with a common prefix are in some, and these
// are three or more, it writes them as "prefix.*".
func (s *settings) names(some []string) string {
	var out []string
	for _, name := range some {
		short := name
		for i := range name {
			if name[i] != '.' {
				continue
			}
			with := func(n string) bool { return strings.HasPrefix(n, name[:i+1]) }
			if count(s.all, with) == count(some, with) && count(some, with) > 2 {
				short = name[:i+1] + "*"
				break
			}
		}
		if !slices.Contains(out, short) {
			out = append(out, short)
		}
	}
	return "`" + strings.Join(out, "`, `") + "`"
}

func count(names []string, has func(string) bool) (n int) {
	for _, name := range names {
		if has(name) {
			n++
		}
	}
	return n
}

// gather collects the differences that comments in the product's code state. Comments in a
// handler's file belong to its API key. All others are listed in the order of their files.
func gather(t *tree) (perKey map[int16][]string, elsewhere []string) {
	perKey = map[int16][]string{}
	for _, f := range t.files {
		if f.test() || !f.module || strings.HasPrefix(f.path, "internal/repo/lint/") {
			continue
		}
		for _, c := range f.ast.Comments {
			for _, d := range differs(c.Text()) {
				if strings.HasPrefix(strings.ToLower(d), nothingKnown) {
					continue
				}
				if m := handlerFile.FindStringSubmatch(f.path); m != nil {
					var key int16
					fmt.Sscanf(m[1], "%d", &key) // Sscan would read 08 as an octal number
					perKey[key] = append(perKey[key], sentence(d))
				} else {
					elsewhere = append(elsewhere, d)
				}
			}
		}
	}
	return perKey, elsewhere
}

// versions returns the version range of a as the page shows it.
func versions(a protocol.API) string {
	if a.Key == 0 {
		a.Min = 3 // like Kafka, Weir advertises Produce 0 to 2 for librdkafka, and refuses them
	}
	if a.Min == a.Max {
		return fmt.Sprint(a.Min)
	}
	return fmt.Sprintf("%d to %d", a.Min, a.Max)
}

// sentence capitalizes a text that continues "Differs from Kafka:", unless it begins with the name of
// a config.
func sentence(text string) string {
	if first, _, _ := strings.Cut(text, " "); text == "" || strings.Contains(first, ".") {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// cell joins texts into one cell of a table.
func cell(texts []string) string {
	return strings.ReplaceAll(strings.Join(texts, "<br>"), "|", "\\|")
}

func TestCompatibility(t *testing.T) {
	tr := repository(t)
	want := compatibility(tr, protocol.APIs, allSettings())
	if *rewrite {
		if err := os.WriteFile(path.Join("../../..", compatibilityPage), []byte(want), 0o666); err != nil {
			t.Fatal(err)
		}
		return
	}
	if got := string(tr.texts[compatibilityPage]); got != want {
		t.Errorf("%s is out of date at %q: run go test ./internal/repo/lint -run TestCompatibility -rewrite and review the changes", compatibilityPage, firstDifference(got, want))
	}
}

// firstDifference returns the first line of want that got lacks at the same position.
func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range w {
		if i >= len(g) || g[i] != w[i] {
			return w[i]
		}
	}
	return "the end of the page"
}

func TestCompatibilitySays(t *testing.T) {
	page := compatibility(tiny(t,
		"broker/internal/request/api/table.go", "package api\nvar Table = []Row{{0, handle(produce)}, {3, handle(metadata)}}\n",
		"broker/internal/request/api/00_produce.go", "package api\n\n// Produce (0), v3-13.\n//\n// Differs from Kafka:\n//   - one | two\n//   - three\nfunc produce() {}\n",
		"broker/internal/request/api/03_metadata.go", "package api\n\n// Metadata (3), v0.\n//\n// Differs from Kafka: nothing known.\nfunc metadata() {}\n",
		"wal/a.go", "package wal\n\n// It is a log.\n//\n// roll begins a\n// file.\n//\n// Differs from Kafka: files are\n// larger.\nfunc roll() {}\n",
		"wal/a_test.go", "package wal\n\n// Differs from Kafka: this is a test.\n",
	), []protocol.API{{Key: 0, Name: "Produce", Min: 3, Max: 13, Answers: protocol.PartitionLeader}, {Key: 3, Name: "Metadata"}, {Key: 12, Name: "Heartbeat", Max: 4, Listeners: protocol.OnBroker, Answers: protocol.GroupCoordinator},
		{Key: 52, Name: "Vote", Listeners: protocol.OnController}},
		[]settings{{"broker", []string{"a.b", "c", "x.d", "x.y.1", "x.y.2", "x.y.3", "z.1"}, []string{"a.b", "c", "x.y.1", "x.y.2", "x.y.3"}, map[string][]string{"Weir has no threads": {"e"}}}, {"group", nil, nil, nil}})
	for _, line := range []string{
		"## Served: 2 of 3 keys for clients",
		"Weir does not serve the keys that only Kafka's own brokers and controllers send each other: Vote (52).",
		"| 0 | Produce | 3 to 13 | partition leader | One \\| two<br>Three |",
		"| 3 | Metadata | 0 | any broker |  |",
		"* Files are larger.",
		"| 12 | Heartbeat | 0 to 4 | group coordinator |",
		"| broker: `e` | not needed: Weir has no threads |",
		"| broker: `a.b`, `c`, `x.y.*` | none yet; the broker logs a line at start when one of them is set |",
	} {
		if !strings.Contains(page, line+"\n") {
			t.Errorf("the page has no line %q:\n%s", line, page)
		}
	}
	if strings.Contains(page, "this is a test") {
		t.Error("the page contains a comment of a test file")
	}
}
