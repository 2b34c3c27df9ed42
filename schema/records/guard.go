package records

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/text/doubt"
	"weir/schema"
	"weir/schema/remote"
)

// Guard keeps keys and values that are not encoded out of a topic with a schema, whose consumers could not
// deserialize them. The zero Guard accepts all records.
type Guard struct {
	Files map[string]*File // as in Codec
	// Subjects returns the result of Registry.SubjectsOf, and can be nil. Check calls it only for data
	// without a schema id.
	Subjects func() ([2]bool, error)
	// Registry is the source of Subjects. Only the checks of ids need it.
	Registry *Registry

	owners map[schema.ID][]string // the subjects of the ids that were looked up
}

// SubjectsOf reports, by Part, which subjects of a topic exist. It causes no denial.
func (r *Registry) SubjectsOf(ctx context.Context, topic string) (has [2]bool, err error) {
	subjects, err := r.SubjectNames(ctx, topic+"-")
	for part := range has {
		has[part] = slices.Contains(subjects, Part(part).Subject(topic))
	}
	return has, err
}

// Check returns a doubt.Error for a record that is not encoded, if its topic has a schema or may have one.
func (g *Guard) Check(ctx context.Context, r *kgo.Record) error {
	if g.Subjects == nil && len(g.Files) == 0 {
		return nil
	}
	for _, part := range [...]Part{Value, Key} { // the advice for a key may not suit the value
		if part.Of(r) != nil && findFrame(r, part).in == "" {
			if err := g.checkPart(ctx, r, part); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkPart checks data that has no schema id.
func (g *Guard) checkPart(ctx context.Context, r *kgo.Record, part Part) error {
	encode := doubt.Choice{To: "encode JSON", Flag: "--readable"}
	verbatim := doubt.Choice{To: "write it as it is", Flag: "--verbatim"}
	if codec := (Codec{Files: g.Files}); codec.file(r.Topic, part) != nil {
		if _, err := codec.Decode(ctx, r, part); errors.As(err, new(*Mismatch)) {
			return doubt.New(fmt.Sprintf("the %s is not encoded with the schema file of topic %s, so consumers may "+
				"fail to deserialize it", part, r.Topic), encode, verbatim)
		}
		return nil
	}
	switch has, err := g.hasSubject(r.Topic, part); {
	case err != nil:
		return doubt.New(fmt.Sprintf("the %s has no schema id, and it is unknown whether topic %s has a schema: %v",
			part, r.Topic, err), verbatim)
	case has:
		return doubt.New(fmt.Sprintf("the %s has no schema id, although subject %s has a schema, so consumers may "+
			"fail to deserialize it", part, part.Subject(r.Topic)), encode, verbatim)
	}
	return nil
}

// hasSubject returns an error if it is unknown whether the subject of a topic's part exists.
func (g *Guard) hasSubject(topic string, part Part) (bool, error) {
	if g.Subjects == nil {
		return false, nil
	}
	has, err := g.Subjects()
	if err == nil && !has[part] && g.Registry != nil {
		err = denial(g.Registry.MayDescribe, "Describe", part.Subject(topic))
	}
	return has[part], err
}

// CheckID returns an error if a part has the id of another schema than its topic's, or may have one. That can be
// intended, because a topic's records can use other subjects.
func (g *Guard) CheckID(ctx context.Context, r *kgo.Record, part Part) error {
	f, subject := findFrame(r, part), part.Subject(r.Topic)
	if f.in == "" {
		return nil
	}
	has, err := g.hasSubject(r.Topic, part)
	if err == nil && !has {
		return nil
	}
	var owners []string
	if err == nil {
		err = denial(g.Registry.MayRead, "Read", subject)
	}
	if err == nil {
		owners, err = g.findOwners(ctx, f.id)
	}
	switch {
	case err != nil:
		return fmt.Errorf("the %s has %s, and it is unknown whether that is a schema of topic %s: %s",
			part, f.ref(), r.Topic, err.Error())
	case !slices.Contains(owners, subject):
		return fmt.Errorf("the %s has %s, which is not a version of subject %s, so consumers may fail to deserialize it",
			part, f.ref(), subject)
	}
	return nil
}

// CheckForeignID is CheckID for a record that may come from another registry. It also rejects an id that is known
// not to be registered, even if the topic has no schema.
func (g *Guard) CheckForeignID(ctx context.Context, r *kgo.Record, part Part) error {
	f := findFrame(r, part)
	if err := g.CheckID(ctx, r, part); err != nil || f.in == "" || g.Registry == nil || MayBeLong(r, part) {
		return err
	}
	if _, err := g.Registry.find(ctx, schemaKey{id: f.id, subject: part.Subject(r.Topic)}); errors.Is(err, errUnknownID) {
		return fmt.Errorf("the %s has %s, which the schema registry does not have", part, f.ref())
	}
	return nil
}

// findOwners returns the subjects that have a schema. An unknown id has none.
func (g *Guard) findOwners(ctx context.Context, id schema.ID) ([]string, error) {
	owners, ok := g.owners[id]
	if ok {
		return owners, nil
	}
	all, err := g.Registry.ListRegistrations(ctx, id)
	if err != nil && !remote.IsUnknownID(err) {
		return nil, err
	}
	for _, registration := range all {
		owners = append(owners, registration.Subjects...)
	}
	if g.owners == nil {
		g.owners = map[schema.ID][]string{}
	}
	g.owners[id] = owners
	return owners, nil
}
