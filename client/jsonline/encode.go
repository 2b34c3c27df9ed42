package jsonline

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/text/doubt"
	"weir/schema/recordjson"
	"weir/schema/records"
	"weir/schema/remote"
)

// Choice is how the user wants all keys or all values encoded.
type Choice struct {
	Subject string // its latest version replaces the schemas that lines name
	Message string // for lines that name none
}

// ErrNoEncoder is the error for JSON that needs a registry if there is none. As text, it would break
// the consumers of the topic.
var ErrNoEncoder = errors.New("it has to be encoded with its schema")

// EncodeText encodes the JSON that a part of r has, if EncodeAll is set or the part has a format.
func (p *Parser) EncodeText(ctx context.Context, r *kgo.Record, part records.Part) error {
	if !p.EncodeAll && p.Codec.Formats[part] == "" {
		return nil
	}
	return p.encode(ctx, r, part, recordjson.Data{JSON: part.Of(r)}, "")
}

// MayTakeArray reports false if the schema of a topic's values is known to reject arrays. An array in the
// input is then a list of values.
func (p *Parser) MayTakeArray(ctx context.Context, topic string) bool {
	ref, err := p.choose(ctx, topic, records.Value, recordjson.Schema{})
	if err != nil {
		return true // the first value reports it
	}
	d, err := p.Codec.Describe(ctx, topic, records.Value, ref)
	if err != nil || bytes.HasPrefix(d.Sample, []byte("[")) { // its schema can forbid an empty one
		return true
	}
	_, err = p.Codec.WriteStandard(ctx, &kgo.Record{Topic: topic}, records.Value, ref, []byte("[]"))
	return err == nil
}

func (p *Parser) encode(ctx context.Context, r *kgo.Record, part records.Part, d recordjson.Data, form string) error {
	if format := p.Codec.Formats[part]; format != "" && d.JSON != nil {
		err := d.Serialize(part.String(), format)
		part.Set(r, d.Bytes)
		return err
	}
	// As in fixtures, a line's form also applies to a key that is an object.
	if d.JSON == nil || !d.Encode && !p.EncodeAll && (form == "" || d.JSON[0] != '{') {
		return nil
	}
	if !d.Encode && (d.Verbatim || d.Bytes != nil && d.JSON[0] == '"' && (records.Codec{}).Has(r, part)) {
		return nil // encoded bytes that happen to be text
	}
	ref, err := p.choose(ctx, r.Topic, part, d.Schema)
	if isMissing := errors.Is(err, records.ErrNoSchema) || errors.Is(err, records.ErrNoRegistry); isMissing && !d.Encode {
		// Values can be plain too if only keys have a schema file, or the line has only a decoded key. Beside a
		// subject for keys, only text can: an object more likely lacks its subject.
		if p.choice(part) == (Choice{}) && (part == records.Key || p.Codec.Registry == nil || form != "" ||
			bytes.IndexAny(d.JSON, "{[") != 0 && p.hasKeySchema(ctx, r.Topic)) {
			return nil
		}
	}
	if remote.IsForbidden(err) && part == records.Key && !d.Encode && p.Key == (Choice{}) {
		return fmt.Errorf(`it is unknown whether keys have a schema: %w. Ask for that permission, or write keys `+
			`unencoded with "keyFormat": "json" in each JSON line`, err)
	}
	if err == nil {
		err = p.write(ctx, r, part, ref, d.JSON, form)
	}
	// An export has plain JSON as a string. That cannot mean the string itself if the schema rejects it.
	if _, ok := errors.AsType[*records.Mismatch](err); ok && !d.Encode && isObjectOrArray(d.Bytes) && d.JSON[0] == '"' {
		err = p.write(ctx, r, part, ref, d.Bytes, form)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, records.ErrNoRegistry):
		return fmt.Errorf("the %s is decoded JSON, so %w", part, ErrNoEncoder)
	case errors.Is(err, records.ErrNoSchema) && p.choice(part).Subject == "":
		err = fmt.Errorf("the schema registry has no schema for topic %s: register a schema for the subject %s",
			r.Topic, part.Subject(r.Topic))
	}
	return fmt.Errorf("the %s cannot be encoded: %w", part, err)
}

func isObjectOrArray(text []byte) bool {
	text = bytes.TrimSpace(text)
	return len(text) > 0 && (text[0] == '{' || text[0] == '[') && json.Valid(text)
}

func (p *Parser) hasKeySchema(ctx context.Context, topic string) bool {
	_, err := p.choose(ctx, topic, records.Key, recordjson.Schema{})
	return err == nil
}

func (p *Parser) choice(part records.Part) Choice {
	if part == records.Key {
		return p.Key
	}
	return p.Value
}

// choose combines what a line says with the user's choice.
func (p *Parser) choose(ctx context.Context, topic string, part records.Part, s recordjson.Schema) (ref records.Ref, err error) {
	choice, in := p.choice(part), records.Location(s.In)
	switch {
	case choice.Subject == "" && (s.ID != 0 || s.GUID != ""):
		ref = records.Ref{ID: s.ID, GUID: s.GUID}
	case choice.Subject == "" && (in == records.InFile || in == "" && p.Codec.Files[part.Subject(topic)] != nil):
		return records.Ref{In: records.InFile, Message: s.Message}, nil
	default:
		ref, err = p.findLatest(ctx, part, cmp.Or(choice.Subject, part.Subject(topic)))
	}
	if in == records.InFile {
		in = records.InPrefix
	}
	ref.In, ref.Message = cmp.Or(p.IDIn, in), cmp.Or(s.Message, choice.Message)
	return ref, err
}

// lookup is the cached latest version of a subject.
type lookup struct {
	ref records.Ref
	err error
	at  time.Time
}

// findLatest notices a new version within a second. A part without a schema stays without one, because
// equal keys must have equal bytes.
func (p *Parser) findLatest(ctx context.Context, part records.Part, subject string) (records.Ref, error) {
	if p.Codec.Registry == nil {
		return records.Ref{}, records.ErrNoRegistry
	}
	l := &p.latest[part]
	if !errors.Is(l.err, records.ErrNoSchema) && time.Since(l.at) > time.Second {
		l.ref, l.err = records.Codec{Registry: p.Codec.Registry}.Latest(ctx, subject)
		l.at = time.Now()
	}
	return l.ref, l.err
}

// write lets a line's form take precedence, so that no flag can change what a printed line means.
func (p *Parser) write(ctx context.Context, r *kgo.Record, part records.Part, ref records.Ref, text []byte, form string) error {
	if err := recordjson.CheckText(text); err != nil { // encoders substitute U+FFFD
		return err
	}
	if err := p.CheckSchema(ctx, r.Topic, part, ref); err != nil {
		return err
	}
	if form == recordjson.Readable || form == "" && p.Readable {
		return p.Codec.Write(ctx, r, part, ref, text)
	}
	conflict, err := p.Codec.WriteStandard(ctx, r, part, ref, text)
	if err != nil || conflict == "" || form == recordjson.Standard || p.Standard {
		return err
	}
	return doubt.New(conflict+`, and no "form" says which is meant`,
		doubt.Choice{To: "write what a person has typed", Flag: "--readable"},
		doubt.Choice{To: "copy the output of --decode or of Confluent's tools", Flag: "--standard"})
}

// CheckSchema rejects a schema whose context is a guess, or with rules that a write would ignore. It warns if the
// message type is the default.
func (p *Parser) CheckSchema(ctx context.Context, topic string, part records.Part, ref records.Ref) error {
	if p.described[ref] {
		return nil
	}
	codec := p.Codec
	codec.IgnoreEncryptRules = false              // the write checks these rules, and no warning is about them
	d, _ := codec.Describe(ctx, topic, part, ref) // the write reports the error
	if d.GuessedContext != "" {
		return errors.New(records.ExplainGuess(ref, d.GuessedContext))
	}
	if d.Warning != "" && !p.IgnoreRules {
		return doubt.New(d.Warning, doubt.Choice{To: "write the records unchecked", Flag: "--ignore-rules"})
	}
	if p.described == nil {
		p.described = map[records.Ref]bool{}
	}
	p.described[ref] = true
	if d.Ambiguous && p.isFirst(part.String()+" message") {
		p.Warn(part.String()+" message", fmt.Sprintf("%s has several message types: %ss that specify none are written as %s",
			ref, part, d.Message))
	}
	if d.Warning != "" && p.isFirst(d.Warning) {
		p.Warn("rules of "+ref.String(), d.Warning)
	}
	return nil
}

// applyDecoded applies the edits in the field decoded of a download.
func (p *Parser) applyDecoded(ctx context.Context, r *kgo.Record, line *recordjson.Record) error {
	original := r.Value
	err := recordjson.CheckText(line.Decoded)
	if line.Edited {
		shown, _ := p.Codec.Decode(ctx, r, records.Value) // Edit reports the error
		if shown.JSON != nil {
			err = cmp.Or(err, p.CheckSchema(ctx, r.Topic, records.Value, shown.Ref))
		}
		if number := recordjson.FindRounded(shown.JSON, line.Decoded); number != "" && !line.Forced {
			return fmt.Errorf(`"decoded" has a rounded copy of %.80s, as jq 1.6 and JavaScript write it: restore the number, `+
				`remove "decoded" to keep the value, or set "decodedSum": %q to replace it`, number, recordjson.ForcedSum)
		}
	}
	if err == nil {
		err = p.Codec.Edit(ctx, r, records.Value, line.Decoded)
	}
	switch {
	case line.Edited && errors.Is(err, records.ErrNoRegistry):
		return fmt.Errorf(`"decoded" was edited, so %w`, ErrNoEncoder)
	case line.Edited && err != nil:
		return fmt.Errorf(`"decoded" was edited, and cannot be encoded: %w`, err)
	case line.Edited:
	case err != nil:
		return fmt.Errorf(`"decoded" may have been edited, because there is no "decodedSum", and cannot be compared with the `+
			`value: %v. Remove "decoded" to keep the value`, err.Error()) // not wrapped: advice on encoding would mislead
	case !bytes.Equal(original, r.Value):
		return errors.New(`"decoded" differs from the value, and there is no "decodedSum" to tell which was edited: ` +
			`remove "decoded" to keep the value, or add "decodedSum": "edited" to replace it`)
	}
	return nil
}
