package serde

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"

	"weir/schema"
	drafts "weir/schema/jsonschema"
)

// rootURL is the address of a schema without an id of its own. References are relative to it.
const rootURL = "schema:///root"

type jsonFormat struct{ schema *jsonschema.Resolved }

func newJSONSchema(text string, imports []schema.Import) (format, error) {
	root, err := readJSONSchema(text)
	if err != nil {
		return nil, err
	}
	resolved, err := root.Resolve(&jsonschema.ResolveOptions{
		BaseURI: rootURL,
		Loader:  importLoader(imports).load,
	})
	if err != nil {
		return nil, err
	}
	return &jsonFormat{resolved}, nil
}

// readJSONSchema parses a schema of any draft.
func readJSONSchema(text string) (*jsonschema.Schema, error) {
	document, err := readNumbers([]byte(text))
	if err != nil {
		return nil, err
	}
	upgraded, err := json.Marshal(upgradeDraft(document))
	if err != nil {
		return nil, err
	}
	if !bytes.Contains(upgraded, []byte(`"$defs":`)) { // the registry then looks in definitions
		upgraded = bytes.ReplaceAll(upgraded, []byte(`"$ref":"#/$defs/`), []byte(`"$ref":"#/definitions/`))
	}
	root := &jsonschema.Schema{}
	return root, json.Unmarshal(upgraded, root)
}

// readNumbers parses JSON, and keeps all digits of numbers.
func readNumbers(text []byte) (value any, err error) {
	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber()
	if err := in.Decode(&value); err != nil {
		return nil, err
	}
	if in.More() {
		return nil, errors.New("there is more than one value")
	}
	return value, nil
}

// importLoader finds schemas by the names of references.
type importLoader []schema.Import

// load implements jsonschema.Loader. The library has made the name absolute.
func (l importLoader) load(address *url.URL) (*jsonschema.Schema, error) {
	for _, i := range l {
		if address.String() == i.Name ||
			strings.HasSuffix(address.String(), "/"+strings.TrimPrefix(i.Name, "/")) {
			return readJSONSchema(i.Text)
		}
	}
	if text, ok := drafts.FindDraft(address.String()); ok {
		return readJSONSchema(text)
	}
	return nil, fmt.Errorf("add the schema %s to the references, with this name",
		strings.TrimPrefix(address.String(), "schema:///"))
}

func (j *jsonFormat) encode(out, _, value []byte) ([]byte, error) {
	parsed, err := readNumbers(value)
	if err != nil {
		return nil, fmt.Errorf("the value is not valid JSON: %w", err)
	}
	if err := j.schema.Validate(parsed); err != nil {
		return nil, describeInvalid(err)
	}
	compact := bytes.NewBuffer(out)
	err = json.Compact(compact, value)
	return compact.Bytes(), err
}

// describeInvalid returns an error that says which part of the schema a value does not fit, and
// why.
func describeInvalid(err error) error {
	path := "#"
	text := err.Error()
	for {
		rest, found := strings.CutPrefix(text, "validating ")
		place, reason, ok := strings.Cut(rest, ": ")
		if !found || !ok {
			return fmt.Errorf("%s: %s", path, text)
		}
		if place != "root" {
			path = "#" + place
		}
		text = reason
	}
}

func (j *jsonFormat) decode(data []byte) ([]byte, error) {
	if !json.Valid(data) {
		return nil, errors.New("it is not JSON")
	}
	return data, nil
}
