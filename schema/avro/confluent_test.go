package avro

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"weir/schema"
)

var registryURL = flag.String("registry", "", "address of Confluent's schema registry, which answers instead of the "+
	"recorded answers; with -rewrite, its answers are recorded")
var randomPairs = flag.Int("pairs", 100, "random pairs of schemas to compare with -registry")

// script runs the steps of a file in testdata. The files record the answers of Confluent's schema
// registry 7.9.9. Where Weir answers something else on purpose, both answers are there.
type script struct {
	t         *testing.T
	imports   map[string][]schema.Import
	confluent *confluent // or nil
}

// answerer is what the scripts ask: Weir's package, or Confluent's registry.
type answerer interface {
	// store returns how a text is stored, normalized and resolved.
	store(text string, imports []schema.Import) (stored, normalized, resolved string)
	// compare returns why records of the old schema are unreadable with the new, and the reverse.
	compare(old, latest string) (backward, forward []string)
}

func TestAsConfluent(t *testing.T) {
	s := &script{t: t, imports: map[string][]schema.Import{}}
	if *registryURL != "" {
		s.confluent = newConfluent(t)
	}
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			own := s.run(d, weir{})
			const theirs, ours = "Confluent:\n", "Weir:\n"
			recorded, _, differs := strings.Cut(strings.TrimPrefix(d.Expected, theirs), ours)
			if s.confluent != nil {
				recorded = s.run(d, s.confluent)
				differs = recorded != own
			}
			if differs {
				return theirs + recorded + ours + own
			}
			return own
		})
	})
}

// run lets one side answer a step.
func (s *script) run(d *datadriven.TestData, side answerer) string {
	var imports []schema.Import
	for _, arg := range d.CmdArgs {
		for _, name := range arg.Vals {
			imports = append(imports, s.imports[name]...)
		}
	}
	switch d.Cmd {
	case "import": // defines a schema that later steps can refer to
		name := d.CmdArgs[0].Key
		s.imports[name] = append(imports, schema.Import{Name: name, Text: d.Input})
		return ""
	case "store":
		stored, normalized, resolved := side.store(d.Input, imports)
		out := stored + "\n"
		if normalized != stored {
			out += "normalized: " + normalized + "\n"
		}
		if resolved != stored {
			out += "resolved: " + resolved + "\n"
		}
		return out
	case "compare":
		old, latest, _ := strings.Cut(d.Input, "\n")
		backward, forward := side.compare(old, latest)
		return describe("new reads old", backward) + describe("old reads new", forward)
	}
	d.Fatalf(s.t, "the command %s is unknown", d.Cmd)
	return ""
}

func describe(what string, reasons []string) string {
	if len(reasons) == 0 {
		return what + "\n"
	}
	return what + ", but:\n  " + strings.Join(reasons, "\n  ") + "\n"
}

// weir answers with this package.
type weir struct{}

func (weir) store(text string, imports []schema.Import) (stored, normalized, resolved string) {
	s, err := Format{}.Parse(text, imports)
	if err != nil {
		return refused(err), refused(err), refused(err)
	}
	normalized, err = s.Normalized()
	if err != nil {
		normalized = refused(err)
	}
	resolved, err = s.Render("resolved")
	if err != nil {
		resolved = refused(err)
	}
	return s.Text(), normalized, resolved
}

func refused(err error) string { return "refused: " + err.Error() }

func (weir) compare(old, latest string) (backward, forward []string) {
	a, err := Format{}.Parse(old, nil)
	if err != nil {
		return []string{err.Error()}, nil
	}
	b, err := Format{}.Parse(latest, nil)
	if err != nil {
		return []string{err.Error()}, nil
	}
	return b.ExplainUnreadable(a, schema.Names{Reader: "new", Writer: "old"}),
		a.ExplainUnreadable(b, schema.Names{Reader: "old", Writer: "new"})
}

// confluent answers with Confluent's schema registry.
type confluent struct {
	t        *testing.T
	prefix   string // of subjects
	subjects int
}

func newConfluent(t *testing.T) *confluent {
	// The registry keeps the subjects of earlier runs.
	return &confluent{t: t, prefix: "avro-" + rand.Text()}
}

// answer has the fields of all responses that the scripts need.
type answer struct {
	Schema   string   `json:"schema"`
	Message  string   `json:"message"`
	Messages []string `json:"messages"`
}

func (c *confluent) ask(method, path string, request any) answer {
	body, err := json.Marshal(request)
	if err != nil {
		c.t.Fatal(err)
	}
	r, err := http.NewRequestWithContext(c.t.Context(), method, *registryURL+path, bytes.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	var a answer
	if err := json.NewDecoder(response.Body).Decode(&a); err != nil {
		c.t.Fatalf("%s %s: status %d: %v", method, path, response.StatusCode, err)
	}
	if _, details, ok := strings.Cut(a.Message, ", details: "); ok {
		a.Message = details
	}
	a.Message = strings.ReplaceAll(a.Message, "\n", " ")
	return a
}

func (c *confluent) newSubject() string {
	c.subjects++
	return fmt.Sprintf("%s-%d", c.prefix, c.subjects)
}

type reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// register registers a schema, and returns its subject or an error.
func (c *confluent) register(text string, imports []schema.Import, query string) (subject, problem string) {
	var references []reference
	for i, imported := range imports {
		subject, problem := c.register(imported.Text, imports[:i], "")
		if problem != "" {
			return "", problem
		}
		references = append(references, reference{imported.Name, subject, 1})
	}
	subject = c.newSubject()
	a := c.ask("POST", "/subjects/"+subject+"/versions"+query, map[string]any{"schema": text, "references": references})
	if a.Message != "" {
		return "", "refused: " + a.Message
	}
	return subject, ""
}

func (c *confluent) store(text string, imports []schema.Import) (stored, normalized, resolved string) {
	fetch := func(registration, form string) string {
		subject, problem := c.register(text, imports, registration)
		if problem != "" {
			return problem
		}
		a := c.ask("GET", "/subjects/"+subject+"/versions/1"+form, nil)
		if a.Message != "" {
			return "refused: " + a.Message
		}
		return a.Schema
	}
	return fetch("", ""), fetch("?normalize=true", ""), fetch("", "?format=resolved")
}

func (c *confluent) compare(old, latest string) (backward, forward []string) {
	subject, problem := c.register(old, nil, "")
	if problem != "" {
		return []string{problem}, nil
	}
	explain := func(level schema.Level) []string {
		c.ask("PUT", "/config/"+subject, map[string]any{"compatibility": level})
		a := c.ask("POST", "/compatibility/subjects/"+subject+"/versions?verbose=true", map[string]any{"schema": latest})
		reasons := a.Messages
		for i, reason := range reasons {
			if strings.HasPrefix(reason, "{oldSchemaVersion: ") {
				reasons = reasons[:i] // the rest describes the old version
				break
			}
		}
		if a.Message != "" {
			reasons = append(reasons, a.Message)
		}
		return reasons
	}
	return explain(schema.Backward), explain(schema.Forward)
}
