package commands

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/internal/text/cmdline"
	"weir/internal/text/quantity"
	"weir/schema/remote"
)

// Subjects runs the commands for a schema registry, which need a broker only to find it.
type Subjects struct {
	registry *remote.Client
	output   *Session // without a connection
	target   cmdline.Target
}

// OpenSubjects returns a client of the configured registry, or else of the cluster's.
func OpenSubjects(ctx context.Context, o Options, std Streams, from Schemas) (*Subjects, error) {
	p, err := loadConfigs(o, std)
	if err != nil {
		return nil, err
	}
	registry, err := connectRegistry(from, p, std.Err)
	if errors.Is(err, errNoRegistry) {
		var s *Session
		if s, err = connectWith(ctx, o, std, p); err != nil {
			return nil, fmt.Errorf("%w\n%w", errNoRegistry, err)
		}
		defer s.Close()
		registry, err = s.discoverRegistry(ctx)
	}
	if err != nil {
		return nil, err
	}
	target := o.cluster()
	if from.URLs != from.Otherwise || o.Config != "" { // otherwise the variable applies again, with its password
		target.Registry = from.URLs
	}
	return &Subjects{registry.Client, &Session{Options: o, Streams: std}, target}, nil
}

type subjectRow struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"`
	Type    string `json:"schemaType"`
}

// Show lists the subjects, or prints a version of the one in args. version is "" for the latest.
func (s *Subjects) Show(ctx context.Context, args []string, version string) error {
	if len(args) == 2 && args[0] == "show" {
		return s.show(ctx, args[1], version)
	}
	subject, err := pickName(args, func(name string) bool {
		_, err := s.find(ctx, name, "")
		return err == nil
	})
	switch {
	case err != nil:
		return err
	case subject != "":
		return s.show(ctx, subject, version)
	case version != "":
		return fmt.Errorf("--version %s requires a subject", version)
	}
	all, err := s.registry.ListSubjects(ctx, false)
	if err != nil {
		return fmt.Errorf("cannot list the subjects: %w", err)
	}
	slices.SortFunc(all, func(a, b remote.Version) int { return strings.Compare(a.Subject, b.Subject) })
	rows := []subjectRow{}
	t := table{title: quantity.Of(len(all), "subject"), columns: []string{"SUBJECT", "VERSION", "ID", "TYPE"}}
	for _, v := range all {
		rows = append(rows, subjectRow{v.Subject, v.Number, v.ID, v.Format()})
		t.rows = append(t.rows, []string{v.Subject, fmt.Sprint(v.Number), fmt.Sprint(v.ID), v.Format()})
	}
	t.values = rows
	return s.output.print(t)
}

// Names returns the subjects that begin with a prefix, for completion.
func (s *Subjects) Names(ctx context.Context, prefix string) (names []string) {
	all, _ := s.registry.ListSubjects(ctx, false) // a shell cannot show an error
	for _, v := range all {
		if strings.HasPrefix(v.Subject, prefix) {
			names = append(names, v.Subject)
		}
	}
	return names
}

func (s *Subjects) find(ctx context.Context, subject, version string) (remote.Version, error) {
	version = cmp.Or(version, "latest")
	if n, err := strconv.ParseInt(version, 10, 32); version != "latest" && (err != nil || n < 1) {
		return remote.Version{}, fmt.Errorf("invalid version %q: use a positive integer or latest", version)
	}
	v, err := s.registry.GetVersion(ctx, subject, version)
	if remote.IsUnknownSubject(err) {
		return v, fmt.Errorf("subject %s does not exist: %s lists the subjects", subject, s.target.Command("schemas"))
	} else if err != nil {
		return v, fmt.Errorf("cannot get version %s of subject %s: %w", version, subject, err)
	}
	return v, nil
}

// show prints only the schema on standard output, so that it can be saved and registered again.
func (s *Subjects) show(ctx context.Context, subject, version string) error {
	v, err := s.find(ctx, subject, version)
	if err != nil {
		return err
	}
	if v.Type = v.Format(); s.output.JSON {
		return s.output.done(v, "subject %s", subject)
	}
	about := fmt.Sprintf("subject %s, version %d, id %d, %s", subject, v.Number, v.ID, v.Type)
	for _, r := range v.References {
		about += fmt.Sprintf(", reference %s=%s@%d", r.Name, r.Subject, r.Version)
	}
	fmt.Fprintln(s.output.Err, escapeHidden(about))
	text := []byte(strings.TrimSpace(v.Text))
	if indented := new(bytes.Buffer); json.Indent(indented, text, "", "  ") == nil {
		text = indented.Bytes()
	}
	if _, err := s.output.Out.Write(appendText(nil, nil, text, false, Terminal(s.output.Out))); err != nil {
		return fmt.Errorf("%w: %w", errOutput, err)
	}
	return nil
}
