package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/jsonline"
	"weir/internal/text/doubt"
	"weir/schema/records"
	"weir/schema/serde"
)

// typedAsJSON marks a field of a form whose JSON is written with a schema.
const typedAsJSON = "schema"

// schemaWait is how long a form waits for a schema registry that does not respond.
var schemaWait = 3 * time.Second

// schemaChoice is the schema with which a form writes a key or a value.
type schemaChoice struct {
	ref      records.Ref
	topic    string // whose schema file or registry context ref refers to
	subject  string // "" for the copied record's schema
	original []byte // the JSON of the copied record, if it has the same schema and message type
}

// chooseSchema returns the latest schema of the typed subject, or else the schema of the record that is
// copied, or else the destination's. old is empty, except for its topic, if nothing is copied.
func (c *cluster) chooseSchema(
	ctx context.Context, typed url.Values, old *kgo.Record, p records.Part,
) (choice schemaChoice, err error) {
	codec := c.records.codec
	choice.topic = old.Topic
	subject, message := strings.TrimSpace(typed.Get(p.String()+"-subject")), typed.Get(p.String()+"-message")
	if subject == "" && codec.Has(old, p) {
		found, err := codec.Decode(ctx, old, p)
		if err == nil {
			choice.ref = found.Ref
			if choice.ref.Message = cmp.Or(message, found.Message); choice.ref == found.Ref {
				choice.original = found.JSON
			}
			return choice, nil
		}
		if ref, ok := records.Find(old, p); ok && !records.MayBeLong(old, p) { // the user repairs the record
			ref.Message = message
			return schemaChoice{ref: ref, topic: old.Topic}, nil
		}
	}
	if choice.topic = destinationOf(typed, old); choice.topic != old.Topic {
		if _, err := c.topic(ctx, choice.topic); err != nil { // its schema file is for users who may describe it
			return choice, err
		}
	}
	own := p.Subject(choice.topic)
	if choice.subject = cmp.Or(subject, own); choice.subject != p.Subject(old.Topic) {
		if err := c.maySeeSubject(ctx, choice.subject); err != nil {
			return choice, err
		}
	}
	if choice.subject != own {
		codec.Files = nil // nothing in a record could refer to the file of another topic
	}
	choice.ref, err = codec.Latest(ctx, choice.subject)
	choice.ref.Message = cmp.Or(message, choice.ref.Message)
	if ref, _ := records.Find(old, p); ref.In == records.InHeader && choice.ref.In != records.InFile {
		choice.ref.In = records.InHeader
	}
	return choice, err
}

// explainSchemaError returns an error about a chosen schema as that of a page.
func (c *cluster) explainSchemaError(choice schemaChoice, p records.Part, err error) error {
	if mismatch, ok := errors.AsType[*records.Mismatch](err); ok {
		// The cause can begin with the name of a type, which must keep its case.
		return invalid("%s", sentence(fmt.Sprintf("the %s does not match %s: %v", p, mismatch.Ref, mismatch.Err)))
	}
	switch {
	case errors.As(err, new(*doubt.Error)):
		return explainFormRule(err)
	case errors.Is(err, context.DeadlineExceeded):
		return &failure{http.StatusBadGateway, "The schema registry does not respond: timed out."}
	case errors.Is(err, serde.ErrPlaintext):
		return invalid("The %s cannot be encoded: %s. Use the application's serializer, or weir produce --ignore-encrypt-rules.",
			p, safeText(err.Error()))
	case !errors.Is(err, records.ErrNoSchema) && !errors.Is(err, records.ErrNoRegistry):
		return registryFailure(err)
	case c.schemas == nil:
		return notFound("This console has no schema registry configured.")
	}
	return invalid("The schema registry has no subject %s.", safe(choice.subject))
}

// encodeTyped sets the key or the value of a record from the JSON in a form.
func (c *cluster) encodeTyped(ctx context.Context, typed url.Values, old, record *kgo.Record, p records.Part) error {
	text := []byte(typedText(typed, p.String()))
	choice, err := c.chooseSchema(ctx, typed, old, p)
	if err == nil && isBareString(string(text)) {
		text, err = json.Marshal(string(text))
	}
	isUnedited := choice.original != nil && string(text) == typedJSON(choice.original)
	if err == nil && !isUnedited {
		parser := jsonline.Parser{Codec: c.records.codec}
		parser.IgnoreRules = typed.Get(p.String()+"-ignore-rules") != ""
		err = parser.CheckSchema(ctx, choice.topic, p, choice.ref)
	}
	// The schema belongs to the topic that it was found for.
	defer func(destination string) { record.Topic = destination }(record.Topic)
	record.Topic = choice.topic
	switch {
	case err != nil:
	case choice.original != nil:
		setBytes(record, p, p.Of(old))
		before, _ := records.Find(old, p)
		if now, _ := records.Find(record, p); now != before {
			return invalid("Header %s specifies the schema of the %s. Leave it as it was, or choose a subject.",
				p.Header(), p)
		}
		if !isUnedited {
			err = c.records.codec.Edit(ctx, record, p, text)
		}
	default:
		err = c.records.codec.Write(ctx, record, p, choice.ref, text)
	}
	return c.explainSchemaError(choice, p, err)
}

// schemaOffer is what a form says about the schema of a key or a value.
type schemaOffer struct {
	Name     string // "" if there is no schema
	Problem  string
	Warning  string   // about rules that are not executed
	Messages []string // the types of a Protobuf schema
	Message  string
	Sample   string
}

func (c *cluster) offerSchema(ctx context.Context, typed url.Values, old *kgo.Record, p records.Part) schemaOffer {
	choice, err := c.chooseSchema(ctx, typed, old, p)
	if errors.Is(err, records.ErrNoSchema) && typed.Get(p.String()+"-subject") == "" {
		return schemaOffer{}
	}
	var offer schemaOffer
	if err == nil {
		if offer.Name = choice.ref.String(); choice.subject != "" && choice.ref.In != records.InFile {
			offer.Name = "the latest schema of " + choice.subject
		}
		var d records.Description
		d, err = c.records.codec.Describe(ctx, choice.topic, p, choice.ref)
		offer.Messages, offer.Message, offer.Sample = d.Messages, d.Message, string(indented(d.Sample))
		if d.Warning != "" {
			offer.Warning = sentence(d.Warning)
		}
		if choice.ref.In == records.InFile {
			offer.Messages = nil // the record cannot say that it has another type
		}
	}
	if err != nil {
		offer.Problem = safeText(c.explainSchemaError(choice, p, err).Error())
	}
	return offer
}

// suggestSubjects returns some subjects that the user may see. Others can still be typed, so a failure
// only shortens the list.
func (c *cluster) suggestSubjects(ctx context.Context) (names []string) {
	if c.schemas == nil {
		return nil
	}
	sees, err := c.visibleSubjects(ctx)
	if err != nil {
		return nil
	}
	all, _ := c.schemas.ListSubjects(ctx, false)
	for _, version := range all {
		if sees == nil || sees(version.Subject) {
			names = append(names, version.Subject)
		}
	}
	slices.Sort(names)
	names, _ = firstRows(names)
	return names
}
