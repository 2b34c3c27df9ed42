package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"weir/schema/remote"
)

type schemasPage struct {
	Off      bool // the console knows no schema registry
	Search   string
	Sort     string
	Deleted  bool // subjects without an active version are there too
	Rows     []remote.Version
	Headings []heading
	Pages    pager
	All      int
	Partial  bool // the user may not see all subjects
}

var subjectColumns = []column[remote.Version]{
	textColumn("name", "Subject", func(v *remote.Version) string { return v.Subject }),
	textColumn("type", "Type", func(v *remote.Version) string { return v.Format() }),
	numberColumn("version", "Latest version", func(v *remote.Version) int32 { return v.Number }),
	numberColumn("id", "Schema ID", func(v *remote.Version) int32 { return v.ID }),
}

// showSubjects lists the subjects of the schema registry.
func showSubjects(k *cluster, r *http.Request) (*page, error) {
	query := r.URL.Query()
	p := &schemasPage{Off: k.schemas == nil, Search: query.Get("search"), Sort: query.Get("sort"),
		Deleted: query.Get("deleted") != ""}
	shown := &page{Template: "schemas", Title: "Schemas", Section: "schemas", Data: p}
	if p.Off {
		return shown, nil
	}
	all, err := k.schemas.ListSubjects(r.Context(), p.Deleted)
	if err != nil {
		return nil, registryFailure(err)
	}
	sees, err := k.visibleSubjects(r.Context())
	if err != nil {
		return nil, err
	}
	if sees != nil {
		all = slices.DeleteFunc(all, func(v remote.Version) bool { return !sees(v.Subject) })
	}
	p.All = len(all)
	p.Partial = sees != nil || k.config.registryKnowsUsers() && !k.isUnrestricted() && !k.SeesAllTopics(r.Context())
	wanted := strings.ToLower(strings.TrimSpace(p.Search))
	for _, version := range all {
		if strings.Contains(strings.ToLower(version.Subject), wanted) {
			p.Rows = append(p.Rows, version)
		}
	}
	slices.SortFunc(p.Rows, func(a, b remote.Version) int { return cmp.Compare(a.Subject, b.Subject) })
	p.Headings = sortRows(r, "sort", p.Rows, subjectColumns)
	p.Rows, p.Pages = pageOf(r, p.Rows)
	return shown, nil
}

// registryFailure returns an error of the schema registry as one of a page.
func registryFailure(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &failure{http.StatusBadGateway, "The schema registry did not respond in time."}
	}
	status := http.StatusBadGateway
	if refusal, ok := errors.AsType[*remote.Refusal](err); ok {
		status = refusal.Status
	}
	return &failure{status, sentence(err.Error())}
}

// subjectAddress returns the address of a page about a subject. fields are names and values.
func subjectAddress(path, subject string, fields ...string) string {
	query := url.Values{"name": {subject}}
	for i := 0; i < len(fields); i += 2 {
		query.Set(fields[i], fields[i+1])
	}
	return path + "?" + query.Encode()
}
