package protobuf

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

// script runs the steps of a file in testdata. The files record the answers of Confluent's schema
// registry 7.9.9. Where Weir answers something else on purpose, both answers are there.
type script struct {
	t         *testing.T
	imports   map[string][]schema.Import
	confluent *confluent // or nil
}

// answerer is what the scripts ask: Weir's package, or Confluent's registry.
type answerer interface {
	// store returns the forms of a schema, or an error.
	store(text string, imports []schema.Import) (forms, error)
	// compare returns why records of the old schema are unreadable with the new, and the reverse.
	compare(old, latest source) (backward, forward []string)
}

type forms struct{ stored, normalized, serialized, ignoringExtensions string }

type source struct {
	text    string
	imports []schema.Import
}

func TestAsConfluent(t *testing.T) {
	s := &script{t: t, imports: map[string][]schema.Import{}}
	if *registryURL != "" {
		s.confluent = &confluent{t: t, prefix: "proto-" + rand.Text(), registered: map[string]string{}}
	}
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if strings.Contains(path, "fuzz") {
			return
		}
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
	imports := map[string][]schema.Import{}
	for _, arg := range d.CmdArgs {
		for _, name := range arg.Vals {
			imports[arg.Key] = append(imports[arg.Key], s.imports[name]...)
		}
	}
	switch d.Cmd {
	case "import": // defines a schema that later steps can refer to
		name := d.CmdArgs[0].Key
		file, _, _ := strings.Cut(name, "@") // after it is what tells two versions of a file apart
		s.imports[name] = append(imports["refs"], schema.Import{Name: file, Text: d.Input})
		return ""
	case "store":
		return s.describeForms(side, d.Input, imports["refs"])
	case "compare":
		old, latest, _ := strings.Cut(d.Input, "\n")
		backward, forward := side.compare(source{old, imports["old"]}, source{latest, imports["new"]})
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

// describeForms writes the forms that differ from the stored form. A dot stands for an empty line,
// which would end the answer in the file.
func (s *script) describeForms(side answerer, text string, imports []schema.Import) string {
	f, err := side.store(text, imports)
	if err != nil {
		return "refused: " + strings.ReplaceAll(err.Error(), "\n", " ") + "\n"
	}
	out := f.stored
	if f.normalized != f.stored {
		out += "normalized:\n" + f.normalized
	}
	if f.ignoringExtensions != f.stored {
		out += "without extensions:\n" + f.ignoringExtensions
	}
	if described := s.describeDescriptor(f, imports); described != "" {
		out += "serialized:\n" + described
	}
	lines := strings.Split(out, "\n")
	for i, line := range lines[:len(lines)-1] {
		lines[i] = strings.TrimRight(line, " ")
		if lines[i] == "" {
			lines[i] = "."
		}
	}
	return strings.Join(lines, "\n")
}

// describeDescriptor returns the schema of a descriptor if it lacks something of the normal form.
// Confluent's registry has no descriptor for schemas that protoc refuses.
func (s *script) describeDescriptor(f forms, imports []schema.Import) string {
	if f.serialized == "Internal Server Error" {
		return ""
	}
	again, err := Format{}.Parse(f.serialized, imports)
	if err != nil {
		return f.serialized + "\n"
	}
	normalized, err := again.Normalized()
	if err != nil {
		s.t.Fatal(err)
	}
	if normalized == f.normalized {
		return ""
	}
	return normalized
}

// weir answers with this package.
type weir struct{}

func (weir) store(text string, imports []schema.Import) (forms, error) {
	s, err := Format{}.Parse(text, imports)
	if err != nil {
		return forms{}, err
	}
	f := forms{stored: s.Text()}
	f.normalized, err = s.Normalized()
	if err != nil {
		return forms{}, err
	}
	f.serialized, err = s.Render("serialized")
	if err != nil {
		return forms{}, err
	}
	f.ignoringExtensions, err = s.Render("ignore_extensions")
	return f, err
}

func (weir) compare(old, latest source) (backward, forward []string) {
	a, err := Format{}.Parse(old.text, old.imports)
	if err != nil {
		return []string{err.Error()}, nil
	}
	b, err := Format{}.Parse(latest.text, latest.imports)
	if err != nil {
		return []string{err.Error()}, nil
	}
	return b.ExplainUnreadable(a, schema.Names{Reader: "new", Writer: "old"}),
		a.ExplainUnreadable(b, schema.Names{Reader: "old", Writer: "new"})
}

// confluent answers with Confluent's schema registry.
type confluent struct {
	t          *testing.T
	prefix     string // of subjects, because the registry keeps those of earlier runs
	subjects   int
	registered map[string]string // the subjects of imports, by name and text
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
	return a
}

type reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

type request struct {
	Type       schema.Type `json:"schemaType"`
	Schema     string      `json:"schema"`
	References []reference `json:"references"`
}

// newRequest returns a request with a schema, and registers its imports.
func (c *confluent) newRequest(s source) (request, error) {
	r := request{Type: schema.Protobuf, Schema: s.text}
	for i, imported := range s.imports {
		key := imported.Name + "\n" + imported.Text
		if c.registered[key] == "" {
			subject, err := c.register(source{imported.Text, s.imports[:i]}, "")
			if err != nil {
				return r, err
			}
			c.registered[key] = subject
		}
		r.References = append(r.References, reference{imported.Name, c.registered[key], 1})
	}
	return r, nil
}

func (c *confluent) register(s source, query string) (subject string, err error) {
	r, err := c.newRequest(s)
	if err != nil {
		return "", err
	}
	c.subjects++
	subject = fmt.Sprintf("%s-%d", c.prefix, c.subjects)
	a := c.ask("POST", "/subjects/"+subject+"/versions"+query, r)
	if a.Message != "" {
		return "", fmt.Errorf("%s", a.Message)
	}
	return subject, nil
}

func (c *confluent) store(text string, imports []schema.Import) (f forms, err error) {
	fetch := func(query, format string) string {
		subject, problem := c.register(source{text, imports}, query)
		if problem != nil {
			err = problem
			return ""
		}
		a := c.ask("GET", "/subjects/"+subject+"/versions/1?format="+format, nil)
		if a.Message != "" {
			return a.Message
		}
		return a.Schema
	}
	f.stored = fetch("", "")
	f.normalized = fetch("?normalize=true", "")
	f.serialized = fetch("", "serialized")
	f.ignoringExtensions = fetch("", "ignore_extensions")
	return f, err
}

func (c *confluent) compare(old, latest source) (backward, forward []string) {
	subject, err := c.register(old, "")
	if err != nil {
		return []string{err.Error()}, nil
	}
	r, err := c.newRequest(latest)
	if err != nil {
		return []string{err.Error()}, nil
	}
	explain := func(level schema.Level) []string {
		c.ask("PUT", "/config/"+subject, map[string]any{"compatibility": level})
		a := c.ask("POST", "/compatibility/subjects/"+subject+"/versions?verbose=true", r)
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
