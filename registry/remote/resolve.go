package remote

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"weir/registry/schema"
)

// Resolved is a schema with the schemas that it references.
type Resolved struct {
	Schema
	Imports []schema.Import
}

// ErrAmbiguous is the error for an id that can mean different schemas, because ids repeat across contexts.
var ErrAmbiguous = errors.New("the schema is ambiguous")

// Resolve returns the schema of a record's key or value, whose topic and part give the subject.
//
// As for Confluent's deserializers, an id means the schema that a subject of that name has in any
// context, and otherwise any schema with that id. They take the first match. Resolve returns
// ErrAmbiguous if the matches differ, because it does not know which one the consumer will use. A
// registry URL that ends in /contexts/NAME selects one context.
func (c *Client) Resolve(ctx context.Context, id schema.ID, subject string) (Resolved, error) {
	path := SchemaPath(id.Number, "")
	switch {
	case id.Number == 0:
		return c.getResolved(ctx, "/schemas/guids/"+id.String(), "")
	case slices.ContainsFunc(c.config.URLs, func(u string) bool { return strings.Contains(u, "/contexts/") }):
		return c.getResolved(ctx, path, "")
	}
	var contexts []string
	err := c.get(ctx, "/contexts", &contexts)
	if r, ok := errors.AsType[*Refusal](err); err != nil && (!ok || r.Status >= http.StatusInternalServerError ||
		r.Status == http.StatusTooManyRequests || r.Status == http.StatusRequestTimeout) {
		return Resolved{}, err
	}
	if len(contexts) <= 1 { // also if the registry has no such list, or denies it: the registry decides
		return c.getResolved(ctx, path, subject)
	}
	matches, err := c.findContexts(ctx, path, contexts, subject)
	if err != nil {
		return Resolved{}, err
	}
	if len(matches) == 0 {
		return c.getResolved(ctx, path, subject) // returns the registry's error
	}
	var first Resolved
	for i, name := range matches {
		found, err := c.getResolved(ctx, path, name)
		switch {
		case err != nil && (len(matches) == 1 || !isForbidden(err)):
			return Resolved{}, err
		case err == nil && i == 0:
			first = found
		case err != nil || found.Format() != first.Format() || found.Text != first.Text || !slices.Equal(found.Imports, first.Imports):
			return Resolved{}, fmt.Errorf("%w: the contexts %s and %s both have this id; end the registry's URL with /contexts/NAME",
				ErrAmbiguous, matches[0], matches[max(i, 1)])
		}
	}
	return first, nil
}

func isForbidden(err error) bool {
	r, ok := errors.AsType[*Refusal](err)
	return ok && r.Status == http.StatusForbidden
}

// findContexts returns the contexts in which the subject has the schema at path, or else all that have
// such a schema. Each is in the form ":.name:".
func (c *Client) findContexts(ctx context.Context, path string, contexts []string, subject string) ([]string, error) {
	subjects, errs := make([][]string, len(contexts)), make([]error, len(contexts))
	var running sync.WaitGroup // Config.MaxConnections limits the requests
	for i, name := range contexts {
		contexts[i] = ":" + strings.Trim(name, ":") + ":"
		running.Go(func() {
			errs[i] = c.get(ctx, path+"/subjects?deleted=true&subject="+url.QueryEscape(contexts[i]), &subjects[i])
		})
	}
	running.Wait()
	var owners, all []string
	for i, name := range contexts {
		switch err := errs[i]; {
		case IsNotFound(err) || IsUnknownID(err):
			continue
		case err != nil && !isForbidden(err):
			return nil, err
		case slices.Contains(subjects[i], subject) || slices.Contains(subjects[i], name+subject):
			owners = append(owners, name)
		}
		all = append(all, name)
	}
	if len(owners) > 0 {
		return owners, nil
	}
	return all, nil
}

// getResolved returns the schema at path. subject may be empty, or only a context.
func (c *Client) getResolved(ctx context.Context, path, subject string) (r Resolved, err error) {
	if path += "?referenceFormat=qualified"; subject != "" {
		path += "&subject=" + url.QueryEscape(subject)
	}
	if err = c.get(ctx, path, &r.Schema); err == nil {
		r.Imports, err = c.GetImports(ctx, inContextOf(subject, r.References))
	}
	return r, err
}

// inContextOf qualifies the references of a schema in a subject: without a context of its own, a
// reference is in that of the schema.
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
