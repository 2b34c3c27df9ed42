package remote

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"weir/schema"
)

// Related is a subject with all its versions, also soft-deleted ones.
type Related struct {
	Versions     []Version
	IsReferenced bool // it is related only through references
}

// ListRelated returns the subjects that have a schema, and those that any of their versions references, also
// indirectly. id, found and subjects are from Resolve. Those subjects count even without the schema, if the
// user may read them.
func (c *Client) ListRelated(
	ctx context.Context, id schema.ID, found Resolved, subjects ...string,
) (all []Related, err error) {
	whole, _ := c.withoutContext()
	owners, others, err := whole.listOwners(ctx, id, found, subjects)
	if err != nil {
		return nil, fmt.Errorf("cannot list the subjects of schema %s: %w", id, err)
	}
	names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(owners, others))))
	direct := len(names)
	for i := 0; i < len(names); i++ {
		subject, isReferenced := names[i], i >= direct
		versions, err := whole.listAllVersions(ctx, subject)
		// A schema can outlive its subject, as after a test broker's reset.
		if IsUnknownSubject(err) || IsForbidden(err) && !isReferenced && !slices.Contains(owners, subject) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("cannot list the versions of subject %.200s: %w", subject, err)
		}
		all = append(all, Related{versions, isReferenced})
		for _, v := range versions {
			for _, r := range inContextOf(subject, v.References) {
				// Parsers use their own copy of Protobuf's well-known types.
				if !strings.HasPrefix(r.Name, "google/protobuf/") && !slices.Contains(names, r.Subject) {
					names = append(names, r.Subject)
				}
			}
		}
	}
	return all, nil
}

// GetImportsOf is GetImports for a version from ListRelated, which can be in any context.
func (c *Client) GetImportsOf(ctx context.Context, v *Version) ([]schema.Import, error) {
	whole, _ := c.withoutContext()
	return whole.GetImports(ctx, inContextOf(v.Subject, v.References))
}

// listOwners returns the subjects that have a schema, and the wanted ones in the same contexts.
func (c *Client) listOwners(
	ctx context.Context, id schema.ID, found Resolved, wanted []string,
) (owners, others []string, err error) {
	var places []place
	if id.Number == 0 {
		if err := c.get(ctx, "/schemas/guids/"+id.String()+"/ids", &places); err != nil {
			return nil, nil, err
		}
		for i := range places {
			places[i].Context = qualify(places[i].Context)
		}
	} else {
		for _, in := range found.in {
			places = append(places, place{in, id.Number})
		}
	}
	for _, p := range places {
		path := SchemaPath(p.ID, "") + "/subjects?deleted=true"
		if p.Context != "" {
			path += "&subject=" + url.QueryEscape(p.Context)
		}
		var names []string
		if err := c.get(ctx, path, &names); err != nil {
			return nil, nil, err
		}
		owners = append(owners, names...)
		for _, name := range wanted {
			others = append(others, inContextOf(p.Context, []Reference{{Subject: name}})[0].Subject)
		}
	}
	if len(owners) == 0 {
		return nil, nil, errors.New("the schema registry lists none")
	}
	return owners, others, nil
}

// listAllVersions is ListVersions for a caller that must not miss any. GET /schemas only saves requests:
// some registries lack it, and it omits versions without an error.
func (c *Client) listAllVersions(ctx context.Context, subject string) ([]Version, error) {
	var numbers []int32
	path := subjectPath(subject) + "/versions"
	if err := c.getOptional(ctx, path+"?deleted=true", &numbers); err != nil {
		return nil, err
	}
	var all []Version
	query := url.Values{"subjectPrefix": {subject}, "deleted": {"true"}}
	if c.probe(ctx, "/schemas?"+query.Encode(), &all) != nil {
		all = nil
	}
	all = slices.DeleteFunc(all, func(v Version) bool { return v.Subject != subject })
	for _, n := range numbers {
		if slices.ContainsFunc(all, func(v Version) bool { return v.Number == n }) {
			continue
		}
		var v Version
		if err := c.get(ctx, fmt.Sprintf("%s/%d?deleted=true", path, n), &v); err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, nil
}
