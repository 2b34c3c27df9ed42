package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema"
	"weir/schema/readable"
	"weir/schema/serde"
	"weir/schema/serializer"
)

// Codec converts keys and values. The zero Codec has no schemas. It is safe for concurrent use.
type Codec struct {
	Registry *Registry            // can be nil
	Files    map[string]*File     // for data without an id, by Part.Subject
	Formats  [2]serializer.Format // by Part: the built-in serializer of all data, or ""
	AnySize  bool                 // lifts the limit of maxData, which protects a server's memory
	// IgnoreEncryptRules writes fields in plaintext instead of returning serde.ErrPlaintext.
	IgnoreEncryptRules bool
	// OnGuess makes the codec a viewer's, which also decodes Protobuf without a message index. It is called
	// with a constant warning for each part whose message type is uncertain. Edit never guesses.
	OnGuess func(warning string)
}

// The warnings of Codec.OnGuess. With GuessIndex and GuessPosition, a record has another valid reading.
const (
	guessNoIndex = "some Protobuf records have no message index, as KafkaJS's registry client writes them, so they are " +
		"read as the first message type of their schema. That is a guess, and other deserializers may reject them"
	GuessIndex = "some Protobuf records are valid both with a message index and without one, as KafkaJS's registry " +
		"client writes them. They are read with the index, so their message type may be wrong"
	GuessPosition = "some Protobuf records have an ambiguous message index, because serializers count the nested messages " +
		"beside a map or a group differently. If the fields are wrong, declare the message at the top level of the schema"
)

// maxData limits the data to decode, in bytes. As JSON, the data can take much more memory.
const maxData = 1 << 20

// The errors for a schema that a Codec cannot look up.
var (
	ErrNoRegistry = errors.New("no schema registry is configured")
	ErrNoFile     = errors.New("no schema file is configured")
	ErrNoSchema   = errors.New("there is no schema")
)

// Mismatch is the error for data or JSON that does not fit its schema.
type Mismatch struct {
	Ref Ref
	Err error
}

// Error implements error.
func (m *Mismatch) Error() string {
	return fmt.Sprintf("the data does not match %s: %.400s", m.Ref, m.Err.Error())
}

// Unwrap returns the cause.
func (m *Mismatch) Unwrap() error { return m.Err }

// Decoded is a key or a value as JSON.
type Decoded struct {
	Ref
	Format string // Avro, Protobuf or JSON Schema
	Type   string // the name of the record or the message, or ""
	JSON   []byte // nil if the data has no schema

	// GuessedContext names the context of the schema, as in "the default context", if others have its id too
	// and the topic's subject does not decide between them.
	GuessedContext string

	Serializer serializer.Format // if set, JSON is the only other field
}

// ExplainGuess returns the warning for a GuessedContext.
func ExplainGuess(ref Ref, context string) string {
	return fmt.Sprintf("%s is taken from %s, although other contexts of the registry have this id too: if the fields "+
		"are wrong, end the registry's URL with /contexts/NAME", ref, context)
}

// parsed is a schema with its format.
type parsed struct {
	*readable.Schema
	kind  schema.Type
	in    string // the subject that selects its context; "" for the default one
	guess string // see Decoded.GuessedContext

	loadRules func() *serde.Rules // nil if it has none
}

func (s parsed) rules() *serde.Rules {
	if s.loadRules == nil {
		return nil
	}
	return s.loadRules()
}

var formats = map[schema.Type]string{schema.Avro: "Avro", schema.Protobuf: "Protobuf", schema.JSONSchema: "JSON Schema"}

// message returns Ref.Message for one of the schema's types.
func (s parsed) message(t *readable.Type) string {
	if s.kind == schema.Protobuf {
		return t.Name()
	}
	return ""
}

// topLevel returns the message types that are not nested in others.
func (s parsed) topLevel() []string {
	all := s.Messages()
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		return slices.Contains(all, name[:max(0, strings.LastIndexByte(name, '.'))])
	})
}

func (c Codec) file(topic string, p Part) *File {
	if len(c.Files) == 0 {
		return nil
	}
	var subject [256]byte // enough for any topic, so that nothing is allocated
	return c.Files[string(append(append(append(subject[:0], topic...), '-'), p.String()...))]
}

// Has reports whether a part has a schema id, a schema file or a format.
func (c Codec) Has(r *kgo.Record, p Part) bool {
	return findFrame(r, p).in != "" || p.Of(r) != nil && (c.Formats[p] != "" || c.file(r.Topic, p) != nil)
}

// Decode returns a part in the readable form, or the zero Decoded if it has no schema.
func (c Codec) Decode(ctx context.Context, r *kgo.Record, p Part) (Decoded, error) {
	d, _, err := c.decode(ctx, r, p, (*readable.Type).Show)
	return d, err
}

// DecodeStandard is like Decode, with Avro's JSON encoding or Protobuf's JSON mapping.
func (c Codec) DecodeStandard(ctx context.Context, r *kgo.Record, p Part) (Decoded, error) {
	d, _, err := c.decode(ctx, r, p, (*readable.Type).ShowStandard)
	return d, err
}

type showFunc func(*readable.Type, []byte) ([]byte, error)

// decode tries the prefix last, because Avro without one can begin with a zero byte. It does try it,
// because applications copy id headers to records that they serialize anew.
func (c Codec) decode(ctx context.Context, r *kgo.Record, p Part, show showFunc) (d Decoded, payload []byte, err error) {
	if c.Formats[p] != "" {
		d, err = decodeBuiltIn(r, p, c.Formats[p])
		return d, nil, err
	}
	data, f := p.Of(r), findFrame(r, p)
	if f.in != InHeader && data != nil && c.file(r.Topic, p) != nil {
		f = frame{in: InFile}
	}
	if f.in == "" {
		return d, nil, nil
	}
	if len(data) > maxData && !c.AnySize {
		return d, nil, fmt.Errorf("data of more than %d MB is not decoded", maxData>>20)
	}
	d, payload, err = c.decodeFrame(ctx, r, p, f, show)
	if prefix := prefixFrame(data); err != nil && f.in != InPrefix && prefix.in != "" {
		var second error
		if d, payload, second = c.decodeFrame(ctx, r, p, prefix, show); second == nil {
			return d, payload, nil
		}
		if f.in == InFile {
			err = fmt.Errorf("%w; it may have %s, but %w", err, prefix.ref(), second)
		}
	}
	return d, payload, err
}

func (c Codec) decodeFrame(
	ctx context.Context, r *kgo.Record, p Part, f frame, show showFunc,
) (d Decoded, payload []byte, err error) {
	var s parsed
	var t *readable.Type
	if f.in == InFile {
		file := c.file(r.Topic, p)
		s, t = file.schema, file.root
	} else {
		if s, err = c.Registry.find(ctx, schemaKey{id: f.id, subject: p.Subject(r.Topic)}); err != nil {
			return d, nil, err
		}
		t, payload, err = s.ReadType(f.rest)
	}
	if f.in != InPrefix {
		payload = p.Of(r)
	}
	if err == nil {
		d.JSON, err = show(t, payload)
	}
	var guess string
	switch {
	case c.OnGuess == nil:
	case f.in == InPrefix && s.MayLackIndex(f.rest):
		if guess = GuessIndex; err != nil {
			t, _ = s.Type("") // MayLackIndex has found it
			guess, payload = guessNoIndex, f.rest
			d.JSON, err = show(t, payload)
		}
	case s.IsAmbiguous(f.rest):
		guess = GuessPosition
	}
	if err == nil && p == Key && f.in == InPrefix && len(r.Key) == 8 && s.in == "" && c.Registry.isForValues(ctx, f.id.Number) {
		err = errForValues
	}
	if err != nil {
		return Decoded{}, nil, &Mismatch{f.ref(), err}
	}
	if guess != "" {
		c.OnGuess(guess)
	}
	d.Ref, d.Format, d.Type = f.ref(), formats[s.kind], t.Name()
	d.Message, d.GuessedContext = s.message(t), s.guess
	return d, payload, nil
}

// Edit replaces a part with an edited result of Decode. The schema, the message type, the location of
// the id and the bytes of unedited fields stay.
func (c Codec) Edit(ctx context.Context, r *kgo.Record, p Part, json []byte) error {
	c.OnGuess = nil
	d, payload, err := c.decode(ctx, r, p, (*readable.Type).Show)
	if err != nil {
		return err
	}
	if d.JSON == nil {
		return fmt.Errorf("%w for the %s", ErrNoSchema, p)
	}
	to, err := c.resolve(ctx, r.Topic, p, d.Ref)
	if err != nil {
		return err
	}
	edited, err := c.encode(to, d.Ref, payload, func(t *readable.Type) ([]byte, error) { return t.Edit(payload, json) })
	if err != nil {
		return err
	}
	data := p.Of(r)
	*p.field(r) = append(slices.Clip(data[:len(data)-len(payload)]), edited...)
	return nil
}

// Latest returns the latest version of a subject, or else its schema file, or else ErrNoSchema.
func (c Codec) Latest(ctx context.Context, subject string) (Ref, error) {
	if c.Registry != nil {
		if err := denial(c.Registry.MayRead, "Read", subject); err != nil {
			return Ref{}, err
		}
		v, err := c.Registry.FindLatest(ctx, subject)
		switch {
		case err != nil:
			return Ref{}, err
		case v != nil && strings.HasPrefix(subject, ":."):
			return Ref{ID: v.ID, In: InPrefix, subject: subject}, nil
		case v != nil:
			return Ref{ID: v.ID, In: InPrefix}, nil
		}
	}
	if c.Files[subject] != nil {
		return Ref{In: InFile}, nil
	}
	return Ref{}, fmt.Errorf("%w for subject %s", ErrNoSchema, subject)
}

// target is what a Ref refers to.
type target struct {
	schema parsed
	root   *readable.Type
	id     schema.ID
}

func (c Codec) resolve(ctx context.Context, topic string, p Part, ref Ref) (to target, err error) {
	if ref.In == InFile {
		file := c.file(topic, p)
		if file == nil {
			return to, ErrNoFile
		}
		to.schema, ref.Message = file.schema, cmp.Or(ref.Message, file.schema.message(file.root))
	} else {
		if to.id.Number = ref.ID; ref.GUID != "" {
			if to.id, err = schema.ParseGUID(ref.GUID); err != nil {
				return to, err
			}
		}
		key := schemaKey{id: to.id, subject: cmp.Or(ref.subject, p.Subject(topic))} // as readers resolve the id
		if to.schema, err = c.Registry.findForWriting(ctx, key); err != nil {
			return to, err
		}
	}
	if to.root, err = to.schema.Type(ref.Message); err != nil {
		return to, &Mismatch{ref, err}
	}
	return to, nil
}

// Write encodes readable JSON as a part of r, and adds, replaces or removes the part's id header.
func (c Codec) Write(ctx context.Context, r *kgo.Record, p Part, ref Ref, json []byte) error {
	return c.write(ctx, r, p, ref, func(t *readable.Type) ([]byte, error) { return t.Write(json) })
}

// WriteStandard is like Write, but prefers the form of DecodeStandard. The warning is about a likely
// mistake, or "".
func (c Codec) WriteStandard(ctx context.Context, r *kgo.Record, p Part, ref Ref, json []byte) (warning string, err error) {
	err = c.write(ctx, r, p, ref, func(t *readable.Type) (payload []byte, err error) {
		payload, warning, err = t.WriteStandard(json)
		return payload, err
	})
	return warning, err
}

func (c Codec) write(ctx context.Context, r *kgo.Record, p Part, ref Ref, encode func(*readable.Type) ([]byte, error)) error {
	if ref.GUID != "" && ref.In == InPrefix {
		return errors.New("a prefix cannot have a schema GUID: specify the schema's id or subject")
	}
	to, err := c.resolve(ctx, r.Topic, p, ref)
	if err != nil {
		return err
	}
	payload, err := c.encode(to, ref, nil, encode)
	if err != nil {
		return err
	}
	if payload == nil {
		payload = []byte{} // an empty message is not a tombstone
	}
	switch {
	case ref.In == InFile:
		p.Set(r, payload)
	case ref.In == InHeader || ref.GUID != "":
		p.setWithHeader(r, payload, to.id.Encode(to.root.Index()))
	default:
		p.Set(r, append(to.id.Encode(to.root.Index()), payload...))
	}
	return nil
}

// encode returns the payload of every write and edit. original is the payload that an edit replaces.
func (c Codec) encode(to target, ref Ref, original []byte, convert func(*readable.Type) ([]byte, error)) ([]byte, error) {
	payload, err := convert(to.root)
	if err != nil {
		return nil, &Mismatch{ref, err}
	}
	if c.IgnoreEncryptRules {
		return payload, nil
	}
	return payload, to.schema.rules().Check(payload, original, to.root.ShowStandard)
}

// Description is what a person needs to write a key or a value.
type Description struct {
	Format    string
	Messages  []string // all Protobuf message types of the schema
	Message   string   // the one that the Ref selects
	Ambiguous bool     // Message is only the first of several top-level types
	Sample    []byte   // in the readable form
	Warning   string   // about the rules that a write ignores, or ""

	GuessedContext string // as in Decoded
}

// Describe describes the schema that Write would use.
func (c Codec) Describe(ctx context.Context, topic string, p Part, ref Ref) (Description, error) {
	to, err := c.resolve(ctx, topic, p, ref)
	if err != nil {
		return Description{}, err
	}
	d := Description{Format: formats[to.schema.kind], Messages: to.schema.Messages(), Message: to.schema.message(to.root),
		Ambiguous: ref.Message == "" && ref.In != InFile && len(to.schema.topLevel()) > 1, Sample: to.root.Sample(),
		GuessedContext: to.schema.guess}
	if text := to.schema.rules().Warning(c.IgnoreEncryptRules); text != "" {
		d.Warning = ref.String() + " " + text
	}
	return d, nil
}
