package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"weir/internal/net/httpmemory"
	"weir/schema"
	"weir/schema/remote"
)

// registerPage is the form for a new version of a subject.
type registerPage struct {
	form
	Name     string // of the subject, or "" for a new subject
	Types    []schemaType
	Checked  bool     // the registry has compared the schema with the versions before
	Reasons  []string // why the schema does not fit them
	Before   int32    // the latest version, or 0
	Existing int32    // the version that already has the schema, or 0
	Level    string   // of the subject's compatibility, or "" if it is unknown
	Lines    []line   // what changes from that version
	Digest   string   // of the fields that were checked
	IsEdited bool     // the user edited the fields after the previous check
}

// schemaType is a format of schemas, with the name that people know.
type schemaType struct{ Name, Title string }

var schemaTypes = []schemaType{{"AVRO", "Avro"}, {"PROTOBUF", "Protobuf"}, {"JSON", "JSON Schema"}}

// showRegistration shows the form for a new version. If a user has asked for a check, the page says
// whether the schema fits, and what changes.
func showRegistration(k *cluster, r *http.Request, f form) (*page, error) {
	if k.schemas == nil {
		return nil, notFound("This console has no schema registry configured.")
	}
	p := &registerPage{form: f, Name: r.URL.Query().Get("name"), Types: schemaTypes}
	title := "New subject"
	if p.Name != "" {
		title = "New version of " + p.Name
	}
	shown := &page{Template: "register", Title: title, Section: "schemas", Data: p}
	var before *remote.Version
	if name := typedSubject(r); name != "" {
		if err := k.maySeeSubject(r.Context(), name); err != nil {
			return nil, err
		}
		versions, err := k.schemas.ListVersions(r.Context(), name)
		if errors.As(err, new(*remote.Unreachable)) && f.Values != nil { // the form keeps the input
			p.Problem, shown.Status = cmp.Or(f.Problem, registryFailure(err).Error()), http.StatusBadGateway
			return shown, nil
		} else if err != nil {
			return nil, registryFailure(err)
		}
		before = latestVersion(versions)
	}
	if f.Values == nil {
		if before != nil {
			p.Values = typedSchema(*before)
		}
		return shown, nil
	}
	if f.Problem != "" && f.Problem != errIncompatible.text {
		return shown, nil
	}
	typed, err := readSchema(r)
	if err == nil {
		var reasons []string
		reasons, err = k.schemas.Explain(r.Context(), typedSubject(r), typed)
		p.Reasons = readableReasons(reasons)
		err = registryFailure(err)
	}
	if err != nil {
		p.Problem = err.Error()
		shown.Status = http.StatusUnprocessableEntity
		return shown, nil
	}
	p.Checked, p.Digest = true, digestSchema(r)
	p.IsEdited = r.PostFormValue("action") == "register" && f.Problem == ""
	if before != nil {
		p.Before = before.Number
		p.Lines = compareLines(k.comparableSchema(r.Context(), before.Schema), k.comparableSchema(r.Context(), typed))
		if existing, err := k.schemas.FindVersion(r.Context(), typedSubject(r), typed); err == nil {
			p.Existing = existing.Number
		}
		p.Level, _, _ = k.schemas.Level(r.Context(), typedSubject(r)) // the page says if it is unknown
	}
	return shown, nil
}

var errIncompatible = &failure{http.StatusConflict, "Nothing was registered, because the schema is incompatible."}

// comparableSchema is readableSchema. It prints Protobuf as registries store it, without the comments and the
// indentation of a file, unless the text is invalid or there is no memory to parse it.
func (c *cluster) comparableSchema(ctx context.Context, s remote.Schema) string {
	if s.Type == string(schema.Protobuf) && httpmemory.FromContext(ctx).TryReserve(httpmemory.SchemaCost(s.Text)) {
		imports, _ := c.schemas.GetImports(ctx, s.References) // Parse fails if it needs them
		if parsed, err := remote.Formats[schema.Protobuf].Parse(s.Text, imports); err == nil {
			s.Text = parsed.Text()
		}
	}
	return readableSchema(remote.Version{Schema: s})
}

// readableReasons returns what is wrong with a schema as sentences. The schema registry also
// repeats the old schema and the settings, which the page shows elsewhere.
func readableReasons(all []string) (readable []string) {
	for _, text := range all {
		if remote.IsBackground(text) {
			continue
		}
		problems := remote.ParseProblems(text)
		for _, p := range problems {
			readable = append(readable, sentence(p.Description)+" ("+p.Type+")")
		}
		if problems == nil {
			readable = append(readable, text)
		}
	}
	if readable == nil {
		return all
	}
	return readable
}

// latestVersion returns the latest version that is not deleted, or nil.
func latestVersion(versions []remote.Version) (latest *remote.Version) {
	for i := range versions {
		v := &versions[i]
		if !v.Deleted && (latest == nil || v.Number > latest.Number) {
			latest = v
		}
	}
	return latest
}

// typedSubject returns the subject in the address, or else the subject in the form.
func typedSubject(r *http.Request) string {
	if name := r.URL.Query().Get("name"); name != "" {
		return name
	}
	return strings.TrimSpace(r.PostFormValue("subject"))
}

// typedSchema returns what a user would have to type for a schema.
func typedSchema(v remote.Version) url.Values {
	var references []string
	for _, needed := range v.References {
		references = append(references, fmt.Sprintf("%s = %s %d", needed.Name, needed.Subject, needed.Version))
	}
	return url.Values{
		"type":       {v.Format()},
		"schema":     {string(indented([]byte(v.Text)))},
		"references": {strings.Join(references, "\n")},
	}
}

// readSchema returns the schema that was typed.
func readSchema(r *http.Request) (remote.Schema, error) {
	s := remote.Schema{
		Type: r.PostFormValue("type"),
		Text: strings.ReplaceAll(r.PostFormValue("schema"), "\r\n", "\n"),
	}
	if strings.TrimSpace(s.Text) == "" {
		return s, invalid("Enter a schema.")
	}
	lines, err := pairs(r.PostFormValue("references"), "=")
	if err != nil {
		return s, err
	}
	for _, pair := range lines {
		i := strings.LastIndexByte(pair[1], ' ')
		version, err := strconv.ParseInt(pair[1][i+1:], 10, 32)
		if i < 0 || err != nil {
			return s, invalid("Enter the subject and its version after “%s =”, such as: address-value 3", pair[0])
		}
		s.References = append(s.References, remote.Reference{
			Name:    pair[0],
			Subject: strings.TrimSpace(pair[1][:i]),
			Version: int32(version),
		})
	}
	return s, nil
}

// digestSchema identifies the fields of the form. Browsers drop the first line break of a text area.
func digestSchema(r *http.Request) string {
	return stateOf(typedSubject(r), r.PostFormValue("type"), strings.TrimSpace(r.PostFormValue("schema")),
		strings.TrimSpace(r.PostFormValue("references")))
}

// registerSchema registers the schema that was typed. Without the button for it, or if the fields have
// changed since the check that the page showed, the form appears again with the result of a new check.
func registerSchema(k *cluster, r *http.Request) (string, error) {
	name := typedSubject(r)
	if name == "" {
		return "", invalid("Enter a subject name, such as orders-value.")
	}
	if k.schemas == nil || r.PostFormValue("action") != "register" || hasChanged(r, digestSchema(r)) {
		return "", nil
	}
	if err := k.mayChangeSchemas(r.Context(), name); err != nil {
		return "", err
	}
	s, err := readSchema(r)
	if err != nil {
		return "", err
	}
	before, _ := k.schemas.ListVersions(r.Context(), name) // only for the notice
	id, err := k.schemas.Register(r.Context(), name, s)
	k.auditSchemas("RegisterSchema", name, err)
	if refusal, ok := errors.AsType[*remote.Refusal](err); ok && refusal.Status == http.StatusConflict {
		return "", errIncompatible
	}
	for _, v := range before {
		if err == nil && v.ID == id && !v.Deleted {
			return subjectAddress("/subject", name, "done", "registered-same", "version", fmt.Sprint(v.Number)), nil
		}
	}
	return subjectAddress("/subject", name, "done", "registered"), registryFailure(err)
}
