package remote

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"

	"weir/schema"
)

// Resolved is a schema with the schemas that it references.
type Resolved struct {
	Schema
	Imports []schema.Import
	// IsOwned means that the id is known to belong to one of the subjects.
	IsOwned bool

	in []string // each selects a context that has the schema: see getResolved
}

// ErrAmbiguous is the error for an id that can mean different schemas, because ids repeat across contexts.
var ErrAmbiguous = errors.New("the schema is ambiguous")

// Resolve returns the schema of a record's key or value. subjects are the names that its topic and part
// give the subject, the likeliest first.
//
// As for Confluent's deserializers, an id means the schema that a subject of that name has in any
// context, and otherwise any schema with that id. They take the first match. Resolve returns
// ErrAmbiguous if the matches differ, because it does not know which one the consumer will use. A
// registry URL that ends in /contexts/NAME prefers that context among the matches.
func (c *Client) Resolve(ctx context.Context, id schema.ID, subjects ...string) (Resolved, error) {
	if id.Number == 0 {
		return c.getResolved(ctx, "/schemas/guids/"+id.String(), "")
	}
	path := SchemaPath(id.Number, "")
	whole, preferred := c.withoutContext()
	var contexts []string
	err := whole.getOptional(ctx, "/contexts", &contexts)
	if isTransient(err) || errors.As(err, new(*Unreachable)) {
		return Resolved{}, err
	}
	var matches []string
	var isOwned bool
	if len(contexts) > 1 {
		if matches, isOwned, err = findContexts(ctx, whole.getOptional, path, contexts, subjects); err != nil {
			return Resolved{}, err
		}
	}
	switch {
	case slices.Contains(matches, preferred):
		matches = []string{preferred}
	case len(matches) > 0:
	case preferred != "" || len(subjects) == 0:
		found, err := c.getResolved(ctx, path, "")
		found.in = []string{preferred}
		return found, err
	default: // the registry has one context, does not list them, or lacks the id
		return c.getResolved(ctx, path, subjects[0])
	}
	var first Resolved
	for i, name := range matches {
		found, err := whole.getResolved(ctx, path, name)
		switch {
		case err != nil && (len(matches) == 1 || !IsForbidden(err)):
			return Resolved{}, err
		case err == nil && i == 0:
			first = found
		case err != nil || found.Format() != first.Format() || found.Text != first.Text || !slices.Equal(found.Imports, first.Imports):
			return Resolved{}, fmt.Errorf("%w: the contexts %s and %s both have this id; if one context is right for all "+
				"such topics, end the registry's URL with /contexts/NAME", ErrAmbiguous, matches[0], matches[max(i, 1)])
		}
	}
	first.IsOwned, first.in = isOwned, matches
	return first, nil
}

// defaultContext is the context of subjects whose names have none.
const defaultContext = ":.:"

// qualify returns the name of a context in the form ":.name:".
func qualify(name string) string { return ":" + strings.Trim(name, ":") + ":" }

// listContexts returns the contexts among which an id must be searched. It returns nil if there is no
// choice: the URL names a context, or the registry has only one, or does not list them.
func (c *Client) listContexts(ctx context.Context) (contexts []string, err error) {
	if _, name := c.withoutContext(); name != "" {
		return nil, nil
	}
	if err = c.probe(ctx, "/contexts", &contexts); isTransient(err) {
		return nil, err
	}
	if err != nil || len(contexts) < 2 {
		return nil, nil
	}
	return contexts, nil
}

// FindByID is Resolve for callers that are themselves the consumer, and so need no ErrAmbiguous: among
// several matches it takes the default context, or else the first. If subject or the URL has a context,
// only that one counts. The subject in selects the same schema in GetByID.
func (c *Client) FindByID(ctx context.Context, id schema.ID, subject string) (s Schema, in string, err error) {
	var contexts, matches []string
	switch {
	case id.Number == 0 || subject == "":
	case strings.HasPrefix(subject, ":."):
		in = subject
	default:
		contexts, err = c.listContexts(ctx)
	}
	if contexts != nil {
		matches, _, err = findContexts(ctx, c.probe, SchemaPath(id.Number, ""), contexts, []string{subject})
	}
	if err != nil {
		return s, "", err
	}
	if len(matches) > 0 && !slices.Contains(matches, defaultContext) {
		in = matches[0]
	}
	s, err = c.GetByID(ctx, id, in)
	s.References, s.IsGuess = inContextOf(in, s.References), len(matches) > 1
	return s, in, err
}

// Registration is a schema in one context.
type Registration struct {
	Schema
	Subjects []string // without the context, and without deleted ones
}

// ListRegistrations returns what an id or a GUID means in each context, or in the one that the URL
// names. The result is empty if the registry does not know it. Contexts that the user may not read are
// skipped, but if no other has the id, the denial of the default context or of all contexts is an error.
func (c *Client) ListRegistrations(ctx context.Context, id schema.ID) ([]Registration, error) {
	places, err := c.listPlaces(ctx, id)
	if err != nil {
		return nil, err
	}
	all, errs := make([]Registration, len(places)), make([]error, len(places))
	var running sync.WaitGroup // Config.MaxConnections limits the requests
	for i, p := range places {
		running.Go(func() { all[i], errs[i] = c.getRegistration(ctx, p) })
	}
	running.Wait()
	all = slices.DeleteFunc(all, func(r Registration) bool { return len(r.Subjects) == 0 })
	isAllDenied := !slices.ContainsFunc(errs, func(err error) bool { return !IsForbidden(err) })
	for i, err := range errs {
		switch {
		case err == nil || IsUnknownID(err):
		case !IsForbidden(err), len(all) == 0 && (isAllDenied || qualify(places[i].Context) == defaultContext):
			return nil, err
		}
	}
	return all, nil
}

// place is an id in a context. An empty Context stands for the only one.
type place struct {
	Context string `json:"context"`
	ID      int32  `json:"id"`
}

// listPlaces returns where an id or a GUID can be registered.
func (c *Client) listPlaces(ctx context.Context, id schema.ID) (places []place, err error) {
	if id.Number == 0 {
		whole, only := c.withoutContext()
		err := whole.getOptional(ctx, "/schemas/guids/"+id.String()+"/ids", &places)
		if IsNotFound(err) { // also the response of a registry without GUIDs
			return nil, nil
		}
		return slices.DeleteFunc(places, func(p place) bool { return only != "" && qualify(p.Context) != only }), err
	}
	contexts, err := c.listContexts(ctx)
	if contexts == nil {
		contexts = []string{""}
	}
	for _, name := range contexts {
		places = append(places, place{name, id.Number})
	}
	return places, err
}

func (c *Client) getRegistration(ctx context.Context, p place) (r Registration, err error) {
	var in string
	if p.Context == "" {
		r.Subjects, err = c.GetSubjects(ctx, p.ID)
	} else {
		in = qualify(p.Context)
		err = c.probe(ctx, SchemaPath(p.ID, "")+"/subjects?subject="+url.QueryEscape(in), &r.Subjects)
	}
	if err == nil {
		r.Schema, err = c.GetSchema(ctx, p.ID, in)
	}
	if err != nil {
		return Registration{}, err
	}
	r.References = inContextOf(in, r.References)
	for i, subject := range r.Subjects {
		if rest, ok := strings.CutPrefix(subject, ":."); ok {
			_, r.Subjects[i], _ = strings.Cut(rest, ":")
		}
	}
	return r, nil
}

// withoutContext returns a client of all contexts, and the one that the URLs end with as ":.name:", or "".
func (c *Client) withoutContext() (whole *Client, name string) {
	whole = new(*c)
	whole.config.URLs = slices.Clone(c.config.URLs)
	for i, address := range c.config.URLs {
		if base, last, ok := strings.Cut(address, "/contexts/"); ok {
			last, _ = url.PathUnescape(strings.TrimRight(last, "/")) // the registry rejects an invalid one
			whole.config.URLs[i], name = base, ":."+strings.TrimPrefix(strings.Trim(last, ":"), ".")+":"
		}
	}
	return whole, name
}

// findContexts returns the contexts in which one of the wanted subjects has the schema at path, or else
// all that have such a schema. Each is in the form ":.name:".
func findContexts(
	ctx context.Context, get func(ctx context.Context, path string, result any) error,
	path string, contexts, wanted []string,
) (found []string, isOwned bool, err error) {
	subjects, errs := make([][]string, len(contexts)), make([]error, len(contexts))
	var running sync.WaitGroup // Config.MaxConnections limits the requests
	for i, name := range contexts {
		contexts[i] = qualify(name)
		running.Go(func() {
			errs[i] = get(ctx, path+"/subjects?deleted=true&subject="+url.QueryEscape(contexts[i]), &subjects[i])
		})
	}
	running.Wait()
	var owners, all []string
	for i, name := range contexts {
		switch err := errs[i]; {
		case IsNotFound(err) || IsUnknownID(err):
			continue
		case err != nil && !IsForbidden(err):
			return nil, false, err
		case slices.ContainsFunc(subjects[i], func(s string) bool { return slices.Contains(wanted, strings.TrimPrefix(s, name)) }):
			owners = append(owners, name)
		}
		all = append(all, name)
	}
	if len(owners) > 0 {
		return owners, true, nil
	}
	return all, false, nil
}

// getResolved returns the schema at path. subject may be empty, or only a context.
func (c *Client) getResolved(ctx context.Context, path, subject string) (r Resolved, err error) {
	r.in = []string{subject}
	if path += "?referenceFormat=qualified"; subject != "" {
		path += "&subject=" + url.QueryEscape(subject)
	}
	if err = c.get(ctx, path, &r.Schema); err == nil {
		r.Imports, err = c.GetImports(ctx, inContextOf(subject, r.References))
	}
	return r, err
}

// inContextOf qualifies the references of a schema in a subject: without a context of its own, a
// reference is in the schema's context.
func inContextOf(subject string, references []Reference) []Reference {
	name, _, ok := strings.Cut(strings.TrimPrefix(subject, ":"), ":")
	if !ok || !strings.HasPrefix(subject, ":.") || name == "." {
		return references
	}
	references = slices.Clone(references)
	for i, r := range references {
		if !strings.HasPrefix(r.Subject, ":.") {
			references[i].Subject = ":" + name + ":" + r.Subject
		}
	}
	return references
}
