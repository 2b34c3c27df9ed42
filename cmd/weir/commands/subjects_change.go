package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"weir/registry/remote"
	"weir/registry/schema"
)

// NewSchema is a file that is to become a version of a subject.
type NewSchema struct {
	Subject, File string
	Type          string   // "" to derive it from the file's extension
	References    []string // name=subject or name=subject@version
}

// ErrIncompatible means that a command has printed why a schema is incompatible.
var ErrIncompatible = errors.New("the schema is incompatible")

// schemaTypes has the values of --type, and file extensions.
var schemaTypes = map[string]schema.Type{"avro": schema.Avro, ".avsc": schema.Avro, "protobuf": schema.Protobuf,
	".proto": schema.Protobuf, "json": schema.JSONSchema, ".json": schema.JSONSchema}

func (s *Subjects) load(ctx context.Context, n NewSchema) (loaded remote.Schema, err error) {
	data, err := os.ReadFile(n.File)
	if err != nil {
		return loaded, fmt.Errorf("cannot read the schema file: %w", err)
	}
	kind, ok := schemaTypes[strings.ToLower(cmp.Or(n.Type, filepath.Ext(n.File)))]
	if !ok {
		return loaded, fmt.Errorf("the type of %s is unknown: use --type avro, protobuf or json", n.File)
	}
	loaded = remote.Schema{Type: string(kind), Text: strings.TrimPrefix(string(data), "\ufeff")}
	if strings.TrimSpace(loaded.Text) == "" { // a registry can take that for its latest version
		return loaded, fmt.Errorf("%s is empty", n.File)
	}
	for _, text := range n.References {
		name, subject, _ := strings.Cut(text, "=")
		version := "latest"
		if at := strings.LastIndexByte(subject, '@'); at >= 0 {
			subject, version = subject[:at], subject[at+1:]
		}
		if name == "" || subject == "" || version == "" {
			return loaded, fmt.Errorf("--reference %q: use name=subject or name=subject@version", text)
		}
		v, err := s.find(ctx, subject, version)
		if err != nil {
			return loaded, fmt.Errorf("--reference %s: %w", text, err)
		}
		loaded.References = append(loaded.References, remote.Reference{Name: name, Subject: subject, Version: v.Number})
	}
	return loaded, nil
}

// Register adds a version to a subject, unless the subject has the schema already.
func (s *Subjects) Register(ctx context.Context, n NewSchema) error {
	loaded, err := s.load(ctx, n)
	if err != nil {
		return err
	}
	id, err := s.registry.Register(ctx, n.Subject, loaded)
	if refusal, ok := errors.AsType[*remote.Refusal](err); ok && refusal.Status == http.StatusConflict {
		return s.printIncompatible(n, []string{refusal.Message})
	} else if err != nil {
		return n.failure("register", err)
	}
	values, version := map[string]any{"subject": n.Subject, "id": id, "version": nil}, "a version"
	if v, err := s.registry.FindVersion(ctx, n.Subject, loaded); err == nil { // a user may have only Write
		values["version"], version = v.Number, fmt.Sprint("version ", v.Number)
	}
	return s.output.done(values, "%s is registered as %s of subject %s, with id %d", n.File, version, n.Subject, id)
}

// Check tests a schema against a subject's versions, at the subject's compatibility level.
func (s *Subjects) Check(ctx context.Context, n NewSchema) error {
	loaded, err := s.load(ctx, n)
	if err != nil {
		return err
	}
	_, err = s.registry.GetVersion(ctx, n.Subject, "latest")
	isNew := remote.IsUnknownSubject(err)
	reasons, err := s.registry.Explain(ctx, n.Subject, loaded)
	switch {
	case err != nil && !(isNew && remote.IsUnknownSubject(err)):
		return n.failure("check", err)
	case len(reasons) > 0:
		return s.printIncompatible(n, reasons)
	case isNew:
		s.output.warn("subject %s does not exist, so there is no version to compare with", n.Subject)
	}
	return s.output.done(map[string]any{"subject": n.Subject, "compatible": true, "reasons": []string{}},
		"%s is compatible with subject %s", n.File, n.Subject)
}

func (s *Subjects) printIncompatible(n NewSchema, reasons []string) error {
	t := table{title: fmt.Sprintf("%s is incompatible with subject %s", n.File, n.Subject),
		values: map[string]any{"subject": n.Subject, "compatible": false, "reasons": reasons}}
	for _, text := range reasons {
		if !strings.HasPrefix(text, "{oldSchema:") { // the whole text of the other version
			t.footer += "  " + escapeHidden(text) + "\n"
		}
	}
	return cmp.Or(s.output.print(t), ErrIncompatible)
}

func (n NewSchema) failure(verb string, err error) error {
	const invalidSchema = 42201
	if refusal, ok := errors.AsType[*remote.Refusal](err); ok && refusal.Code == invalidSchema {
		err = fmt.Errorf("%w\nIf it uses other schemas, register those first, and add --reference name=subject", err)
		if n.Type == "" && strings.EqualFold(filepath.Ext(n.File), ".json") {
			err = fmt.Errorf("%w\nIt was read as a JSON Schema. If it is Avro, add --type avro", err)
		}
	}
	return fmt.Errorf("cannot %s %s for subject %s: %w", verb, n.File, n.Subject, err)
}
