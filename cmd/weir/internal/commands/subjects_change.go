package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/internal/text/doubt"
	"weir/internal/text/quantity"
	"weir/schema"
	"weir/schema/protobuf"
	"weir/schema/remote"
)

// NewSchema is a file that is to become a version of a subject.
type NewSchema struct {
	Subject, File string
	Type          string   // "" to derive it from the file's extension
	References    []string // name=subject or name=subject@version
	ImportDirs    []string
	Normalize     bool
	IsNew         bool // Check accepts a subject that does not exist
}

// ErrIncompatible means that a command has printed why a schema is incompatible.
var ErrIncompatible = errors.New("the schema is incompatible")

// load returns the file of n, after the files that it needs. It leaves mistakes in that file to the registry.
func (s *Subjects) load(ctx context.Context, n NewSchema) ([]*remote.SchemaFile, error) {
	f := &remote.SchemaFile{Reference: remote.Reference{Subject: n.Subject}, Path: n.File, Kind: remote.TypeOfFile(n.File, n.Type),
		Normalize: n.Normalize}
	if f.Kind == "" {
		return nil, fmt.Errorf("the type of %s is unknown: use --type avro, protobuf or json", n.File)
	}
	var registered []*remote.SchemaFile
	for _, text := range n.References {
		given, err := s.findReference(ctx, text)
		if err != nil {
			return nil, err
		}
		registered = append(registered, given)
	}
	return f.Load(n.ImportDirs, registered, "add --import-dir with its directory, or --reference name=subject if it is registered")
}

// toRequest returns a file as a request, and whether all that it needs is registered.
func toRequest(f *remote.SchemaFile) (s remote.Schema, isComplete bool) {
	s = remote.Schema{Type: string(f.Kind), Text: f.Text, Normalize: f.Normalize}
	for _, other := range f.Needs {
		s.References = append(s.References, other.Reference)
	}
	return s, !slices.ContainsFunc(f.Needs, func(other *remote.SchemaFile) bool { return other.Version == 0 })
}

// findReference returns the version for a value of --reference.
func (s *Subjects) findReference(ctx context.Context, text string) (*remote.SchemaFile, error) {
	name, subject, _ := strings.Cut(text, "=")
	version := "latest"
	if at := strings.LastIndexByte(subject, '@'); at >= 0 {
		subject, version = subject[:at], subject[at+1:]
	}
	if name == "" || subject == "" || version == "" {
		return nil, fmt.Errorf("--reference %q: use name=subject or name=subject@version", text)
	}
	v, err := s.find(ctx, subject, version)
	f := &remote.SchemaFile{Reference: remote.Reference{Name: name, Subject: subject, Version: v.Number}, Text: v.Text}
	if err == nil {
		f.Imports, err = s.registry.GetImports(ctx, []remote.Reference{f.Reference})
	}
	if err != nil {
		return nil, fmt.Errorf("--reference %s: %w", text, err)
	}
	return f, nil
}

// Register adds a version to a subject, unless the subject has the schema already. It registers imports first.
func (s *Subjects) Register(ctx context.Context, n NewSchema) error {
	files, err := s.load(ctx, n)
	if err == nil && len(files) > 1 { // so that an incompatible file leaves no imports behind
		err = s.checkFiles(ctx, n, files)
	}
	if err != nil {
		return err
	}
	var id int32
	for i, f := range files {
		isImport := i < len(files)-1
		if isImport && f.Version != 0 {
			continue
		}
		loaded, _ := toRequest(f)
		id, err = s.registry.Register(ctx, f.Subject, loaded)
		if refusal, ok := errors.AsType[*remote.Refusal](err); ok && refusal.Status == http.StatusConflict {
			return s.printIncompatible(f, []string{refusal.Message})
		} else if err != nil {
			return n.failure("register", f, err)
		}
		v, err := s.registry.FindVersion(ctx, f.Subject, loaded)
		if f.Version = v.Number; !isImport { // a user may have only Write
			break
		} else if err != nil {
			return n.failure("find the new version of", f, err)
		}
		fmt.Fprintln(s.output.Err, escapeHidden(fmt.Sprintf("the import %s is registered as version %d of subject %s",
			f.Path, f.Version, f.Subject)))
	}
	values, version := map[string]any{"subject": n.Subject, "id": id, "version": nil}, "a version"
	if number := files[len(files)-1].Version; number != 0 {
		values["version"], version = number, fmt.Sprint("version ", number)
	}
	return s.output.done(values, "%s is registered as %s of subject %s, with id %d", n.File, version, n.Subject, id)
}

// Check tests a schema against a subject's versions, at the subject's compatibility level.
func (s *Subjects) Check(ctx context.Context, n NewSchema) error {
	files, err := s.load(ctx, n)
	if err == nil {
		err = s.checkFiles(ctx, n, files)
	}
	if err == nil && !n.IsNew {
		err = s.requireSubject(ctx, n.Subject, "accept a first version")
	}
	if err != nil {
		return err
	}
	return s.output.done(map[string]any{"subject": n.Subject, "compatible": true, "reasons": []string{}},
		"%s is compatible with subject %s", n.File, n.Subject)
}

// requireSubject fails for a subject without versions, which is usually a mistyped name or the wrong registry.
// purpose is what --new does. A user who may not read the subject passes.
func (s *Subjects) requireSubject(ctx context.Context, subject, purpose string) error {
	_, err := s.registry.GetVersion(ctx, subject, "latest")
	if remote.IsUnknownSubject(err) {
		return doubt.New(fmt.Sprintf("subject %s does not exist: %s lists the subjects", subject, s.target.Command("schemas")),
			doubt.Choice{To: purpose, Flag: "--new"})
	}
	if refusal, ok := errors.AsType[*remote.Refusal](err); ok && refusal.Status == http.StatusForbidden {
		s.output.warn("it is unknown whether subject %s exists, because the user may not read it", subject)
	} else if err != nil {
		return fmt.Errorf("cannot get subject %s: %w", subject, err)
	}
	return nil
}

// checkFiles tests each file against its subject, and notes the versions of those that are registered.
func (s *Subjects) checkFiles(ctx context.Context, n NewSchema, files []*remote.SchemaFile) error {
	for _, f := range files {
		loaded, isComplete := toRequest(f)
		if isComplete && len(files) > 1 {
			v, err := s.registry.FindVersion(ctx, f.Subject, loaded)
			if f.Version = v.Number; err == nil {
				continue
			} else if !remote.IsNotFound(err) {
				return n.failure("check", f, err)
			}
		}
		var reasons []string
		var err error
		if isComplete {
			reasons, err = s.registry.Explain(ctx, f.Subject, loaded)
		} else {
			reasons, err = s.compareHere(ctx, f)
		}
		if err != nil && !remote.IsUnknownSubject(err) {
			return n.failure("check", f, err)
		} else if len(reasons) > 0 {
			return s.printIncompatible(f, reasons)
		}
	}
	return nil
}

func (s *Subjects) printIncompatible(f *remote.SchemaFile, reasons []string) error {
	t := table{title: fmt.Sprintf("%s is incompatible with subject %s", f.Path, f.Subject),
		values: map[string]any{"subject": f.Subject, "compatible": false, "reasons": reasons}}
	for _, text := range explainReasons(reasons, s.target.Command("schemas", "compatibility", f.Subject, "LEVEL")) {
		t.footer += "  " + escapeHidden(text) + "\n"
	}
	return cmp.Or(s.output.print(t), ErrIncompatible)
}

func (n NewSchema) failure(verb string, f *remote.SchemaFile, err error) error {
	const invalidSchema = 42201
	if refusal, ok := errors.AsType[*remote.Refusal](err); ok && refusal.Code == invalidSchema {
		if imports, _ := protobuf.ListImports(f.Text); len(imports) > len(f.Needs) { // other registries need them all
			err = fmt.Errorf("%w\nIf it needs its imports, register those first, and add --reference name=subject", err)
		}
		if n.Type == "" && strings.EqualFold(filepath.Ext(n.File), ".json") {
			err = fmt.Errorf("%w\nIt was read as a JSON Schema. If it is Avro, add --type avro", err)
		}
	}
	return fmt.Errorf("cannot %s %s for subject %s: %w", verb, f.Path, f.Subject, err)
}

// Deletion selects what Delete deletes.
type Deletion struct {
	Subject, Version string // all versions for ""
	Permanent        bool
}

// Delete deletes a subject or one of its versions. Unless that is permanent, records can still be decoded.
func (s *Subjects) Delete(ctx context.Context, d Deletion) error {
	number, err := strconv.ParseInt(d.Version, 10, 32)
	isLatest := d.Version != "" && (err != nil || number < 1) // or invalid, which find reports
	if isLatest {
		v, err := s.find(ctx, d.Subject, d.Version)
		if err != nil {
			return err
		}
		number = int64(v.Number)
	}
	what := "subject " + d.Subject
	if number != 0 {
		what = fmt.Sprintf("version %d of %s", number, what)
	}
	// A user may have Delete without Read, and some registries cannot list schemas.
	versions, err := s.registry.ListVersions(ctx, d.Subject)
	refusal, _ := errors.AsType[*remote.Refusal](err)
	isUnlisted := refusal != nil && (refusal.Status == http.StatusForbidden || refusal.Status == http.StatusNotFound)
	if err != nil && (!isUnlisted || s.output.DryRun || isLatest && d.Permanent) {
		return fmt.Errorf("cannot delete %s, because its versions cannot be listed: %w", what, err)
	}
	var numbers []int32
	isActive := isUnlisted
	for _, v := range versions {
		if isLatest && d.Permanent && int64(v.Number) > number { // after delete --version latest, it can mean either
			return fmt.Errorf("version %d of subject %s is deleted, but not permanently, so latest is ambiguous: "+
				"use --version %[1]d or --version %[3]d", v.Number, d.Subject, number)
		}
		if (number == 0 || int64(v.Number) == number) && (d.Permanent || !v.Deleted) {
			numbers, isActive = append(numbers, v.Number), isActive || !v.Deleted
		}
	}
	if numbers == nil && !isUnlisted {
		return fmt.Errorf("%s does not exist: %s lists the subjects", what, s.target.Command("schemas"))
	}
	if s.output.DryRun {
		err = s.registry.CheckUnreferenced(ctx, d.Subject, numbers)
	} else {
		err = s.delete(ctx, d, int32(number), isActive)
	}
	if remote.IsReferenced(err) {
		err = cmp.Or(s.registry.CheckUnreferenced(ctx, d.Subject, numbers), err)
	}
	if err != nil {
		return fmt.Errorf("cannot delete %s: %w", what, err)
	}
	effect := "; existing records can still be decoded"
	if d.Permanent {
		effect = " permanently; records that need only these versions can no longer be decoded"
	}
	if number == 0 && !isUnlisted {
		what += " with " + quantity.Of(len(numbers), "version")
	}
	return s.output.done(s.output.markDryRun(map[string]any{"deleted": d.Subject, "versions": numbers, "permanent": d.Permanent}),
		"%s %s%s", what, s.output.did("deleted"), effect)
}

// delete sends the requests of a deletion. A permanent one must follow an ordinary one.
func (s *Subjects) delete(ctx context.Context, d Deletion, number int32, isActive bool) (err error) {
	if isActive {
		err = s.registry.Delete(ctx, d.Subject, number, false)
	}
	if !d.Permanent || err != nil && !remote.IsNotFound(err) { // that includes what is deleted already
		return err
	}
	isDeleted := err == nil
	if err = s.registry.Delete(ctx, d.Subject, number, true); err != nil && isDeleted {
		err = fmt.Errorf("it is deleted, but not permanently: %w", err)
	}
	return err
}

// Compatibility prints the compatibility level of a subject, after setting it unless level is "". With isNew, the
// subject need not exist.
func (s *Subjects) Compatibility(ctx context.Context, subject, level string, isNew bool) error {
	parsed, ok := schema.ParseLevel(level)
	if !ok && level != "" && !strings.EqualFold(level, "default") {
		return fmt.Errorf("invalid compatibility level %q: use BACKWARD, FORWARD or FULL, each also with _TRANSITIVE, "+
			"NONE, or default for the registry's level", level)
	}
	if isContext := strings.HasPrefix(subject, ":.") && strings.HasSuffix(subject, ":"); !isNew && !isContext {
		err := s.requireSubject(ctx, subject, "use a subject before its first version")
		_, isUnknown := errors.AsType[*doubt.Error](err)
		if _, isLevel := schema.ParseLevel(subject); isUnknown && isLevel && level == "" {
			return fmt.Errorf("specify a subject before the level: %s", s.target.Command("schemas", "compatibility", "SUBJECT", subject))
		} else if err != nil {
			return err
		}
	}
	if level != "" {
		if err := s.registry.SetLevel(ctx, subject, string(parsed)); err != nil {
			return fmt.Errorf("cannot set the compatibility level of subject %s: %w", subject, err)
		}
	}
	level, isOwn, err := s.registry.Level(ctx, subject)
	if err != nil {
		return fmt.Errorf("cannot get the compatibility level of subject %s: %w", subject, err)
	}
	text := level
	if !isOwn {
		text += ", the registry's default"
	}
	return s.output.done(map[string]any{"subject": subject, "compatibility": level, "default": !isOwn},
		"subject %s has the compatibility level %s", subject, text)
}

// compareHere does what the registry's check does, for a file with imports that the registry does not have.
func (s *Subjects) compareHere(ctx context.Context, f *remote.SchemaFile) ([]string, error) {
	versions, err := s.registry.ListVersions(ctx, f.Subject)
	versions = slices.DeleteFunc(versions, func(v remote.Version) bool { return v.Deleted })
	if err != nil || len(versions) == 0 {
		return nil, err
	}
	slices.SortFunc(versions, func(a, b remote.Version) int { return cmp.Compare(a.Number, b.Number) })
	level, _, err := s.registry.Level(ctx, f.Subject)
	if err != nil || level == string(schema.None) {
		return nil, err
	}
	if versions[len(versions)-1].Format() != string(f.Kind) {
		return []string{"Incompatible because of different schema type"}, nil
	}
	versions = slices.DeleteFunc(versions, func(v remote.Version) bool { return v.Format() != string(f.Kind) })
	if !strings.HasSuffix(level, "_TRANSITIVE") {
		versions = versions[len(versions)-1:]
	}
	earlier := make([]schema.Schema, len(versions))
	for i, v := range versions {
		imports, err := s.registry.GetImports(ctx, v.References)
		if err == nil {
			earlier[i], err = remote.Formats[f.Kind].Parse(v.Text, imports)
		}
		if err != nil {
			return nil, fmt.Errorf("version %d: %w", v.Number, err)
		}
	}
	policy, err := s.registry.Policy(ctx, f.Subject)
	if err != nil {
		return nil, err
	}
	at, reasons := schema.FindIncompatibilities(schema.Level(level), policy.Apply(f.Parsed), earlier)
	if at < 0 {
		return nil, nil
	}
	return append(reasons, fmt.Sprintf("{oldSchemaVersion: %d}", versions[at].Number),
		fmt.Sprintf("{compatibility: '%s'}", level)), nil
}
