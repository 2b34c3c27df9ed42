package records

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/text/doubt"
)

// Guard keeps keys and values that are not encoded out of a topic with a schema, whose consumers could not
// deserialize them. The zero Guard accepts all records.
type Guard struct {
	Files map[string]*File // as in Codec
	// Subjects returns the result of Registry.SubjectsOf, and can be nil. Check calls it only for data
	// without a schema id.
	Subjects func() ([2]bool, error)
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
	for _, part := range [...]Part{Key, Value} {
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
	if g.Subjects == nil {
		return nil
	}
	switch has, err := g.Subjects(); {
	case err != nil:
		return doubt.New(fmt.Sprintf("the %s has no schema id, and it is unknown whether topic %s has a schema: %v",
			part, r.Topic, err), verbatim)
	case has[part]:
		return doubt.New(fmt.Sprintf("the %s has no schema id, although subject %s has a schema, so consumers may "+
			"fail to deserialize it", part, part.Subject(r.Topic)), encode, verbatim)
	}
	return nil
}
