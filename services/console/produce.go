package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/peek"
	"weir/internal/report/partitioner"
	"weir/schema/records"
	"weir/schema/serializer"
)

var keyAndValue = []records.Part{records.Key, records.Value}

type producePage struct {
	form
	topicFrame
	From     string // the record that is copied, as partition/offset, or ""
	Parts    []partField
	Subjects []string
	Escaped  bool // see typedHeaders
	Registry bool // a subject can be chosen
	Schemas  bool // the topic may have a schema

	Destination string
	Internal    string // the warning for an internal destination
}

// Serializers returns the formats of Kafka's built-in serializers.
func (producePage) Serializers() []serializer.Format { return serializer.Formats }

// partField is the key or the value in the form.
type partField struct {
	Name, Title           string
	Text, Format, Subject string
	Schema                schemaOffer
}

// newRecord shows the form for a record. If the address names a record, the form has its contents.
// The address can also choose subjects and message types.
func (s *Console) newRecord(k *cluster, r *http.Request, f form) (*page, error) {
	t, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	isFresh, query := f.Values == nil, r.URL.Query()
	old, err := k.records.findOriginal(r)
	if err != nil && isFresh {
		return nil, err
	}
	if isFresh {
		if f.Values = (url.Values{}); query.Get("from") != "" {
			f.Values = k.records.typedRecord(r.Context(), old)
		}
		for _, name := range []string{"topic", "key-subject", "key-message", "value-subject", "value-message"} {
			f.Values.Set(name, query.Get(name))
		}
	}
	p := producePage{form: f, topicFrame: frame(t, "produce"), From: query.Get("from"), Registry: k.schemas != nil,
		Schemas: k.knowsSchemas(), Destination: destinationOf(f.Values, old)}
	p.Internal = k.internalWriteWarning(r.Context(), p.Destination)
	_, p.Escaped = typedHeaders(old.Headers)
	ctx, cancel := context.WithTimeout(r.Context(), schemaWait)
	defer cancel()
	for _, part := range keyAndValue {
		name := part.String()
		field := partField{Name: name, Title: strings.ToUpper(name[:1]) + name[1:], Text: f.Value(name),
			Format: f.Value(name + "-is"), Subject: f.Value(name + "-subject"),
			Schema: k.offerSchema(ctx, f.Values, old, part)}
		if isFresh && part.Of(old) == nil && field.Schema.Name != "" {
			field.Format = typedAsJSON
		}
		p.Parts = append(p.Parts, field)
	}
	p.Subjects = k.suggestSubjects(ctx)
	return &page{Template: "produce", Title: "Produce to " + t.Topic, Section: "topics", Data: p}, nil
}

// findOriginal returns the record that a form copies. Without one, and with an error, it returns a record
// that has only a topic.
func (c *recordReader) findOriginal(r *http.Request) (*kgo.Record, error) {
	none, from := &kgo.Record{Topic: r.PathValue("topic"), Partition: -1}, r.URL.Query().Get("from")
	if from == "" {
		return none, nil
	}
	partition, offset, _ := strings.Cut(from, "/")
	r.SetPathValue("partition", partition)
	r.SetPathValue("offset", offset)
	_, found, _, _, err := c.find(r)
	if large := (*tooLarge)(nil); errors.As(err, &large) {
		return none, &failure{http.StatusRequestEntityTooLarge, "This record is too large for a form."}
	}
	if err != nil {
		return none, err
	}
	return found.Record, nil
}

// typedRecord returns what a user would have to type for a record. Data with a schema becomes JSON.
// Other bytes that are not text become a number if they have its size, or else hexadecimal.
func (c *decoder) typedRecord(ctx context.Context, r *kgo.Record) url.Values {
	v := url.Values{}
	for _, p := range keyAndValue {
		name, data := p.String(), p.Of(r)
		if found, err := c.codec.Decode(ctx, r, p); err == nil && found.JSON != nil && utf8.Valid(found.JSON) {
			v.Set(name, typedJSON(found.JSON))
			v.Set(name+"-is", typedAsJSON)
		} else if format := serializer.Guess(data); format != "" && p.IDHeader(r) == nil {
			if isLikelyDouble(data) {
				format = serializer.Double
			}
			text, _ := format.Append(nil, data)
			v.Set(name, string(text))
			v.Set(name+"-is", string(format))
		} else if fitsField(data, name == "value") {
			v.Set(name, string(data))
			if isJSON(data) {
				text, _ := visibleJSON(data, math.MaxInt)
				v.Set(name, text)
				v.Set(name+"-is", "json")
			}
		} else {
			v.Set(name, hex.EncodeToString(data))
			v.Set(name+"-is", "hex")
		}
	}
	if r.Value == nil {
		v.Set("null", "1")
	}
	headers, _ := typedHeaders(r.Headers)
	v.Set("headers", headers)
	return v
}

func typedJSON(data []byte) string {
	text, _ := visibleJSON(indented(data), math.MaxInt)
	return text
}

// fitsField reports whether a browser sends data back as it is. Fields for one line lose line breaks.
func fitsField(data []byte, lines bool) bool {
	if !utf8.Valid(data) || bytes.ContainsAny(data, "\r\x00") {
		return false
	}
	return lines || !bytes.Contains(data, []byte("\n"))
}

// typedText returns a field of a form. Browsers send each line break as two characters.
func typedText(typed url.Values, field string) string {
	return strings.ReplaceAll(typed.Get(field), "\r\n", "\n")
}

// typedBytes returns a field without a schema as bytes.
func typedBytes(typed url.Values, field string) ([]byte, error) {
	text := typedText(typed, field)
	if format := serializer.Format(typed.Get(field + "-is")); format.IsValid() {
		data, err := format.Encode(text)
		if err != nil {
			return nil, invalid("The %s %s.", field, safeText(err.Error()))
		}
		return data, nil
	}
	switch typed.Get(field + "-is") {
	case "hex":
		data, err := hex.DecodeString(strings.Join(strings.Fields(text), ""))
		if err != nil {
			return nil, invalid("The %s must be hexadecimal bytes, such as 00 ff 1a.", field)
		}
		return data, nil
	case "json":
		if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil {
			return nil, invalid("The %s is not valid JSON: %s. To produce it unchanged, choose the format text.",
				field, err)
		}
	}
	return []byte(text), nil
}

// setBytes sets a key or a value, and leaves the headers alone.
func setBytes(r *kgo.Record, p records.Part, data []byte) {
	if p == records.Key {
		r.Key = data
	} else {
		r.Value = data
	}
}

// destinationOf returns the topic that a form writes to. That of a copy can differ from the original's.
func destinationOf(typed url.Values, old *kgo.Record) string {
	return cmp.Or(strings.TrimSpace(typed.Get("topic")), old.Topic)
}

// readRecord returns the record that was typed. What the user has not edited keeps the bytes of old.
func (c *cluster) readRecord(ctx context.Context, typed url.Values, old *kgo.Record) (_ *kgo.Record, err error) {
	record, shown := &kgo.Record{Topic: destinationOf(typed, old)}, c.records.typedRecord(ctx, old)
	_, escaped := typedHeaders(old.Headers)
	if record.Headers, err = parseHeaders(typedText(typed, "headers"), escaped); err != nil {
		return nil, err
	}
	for _, p := range keyAndValue {
		name := p.String()
		isUnedited := typedText(typed, name) == shown.Get(name)
		var data []byte
		switch {
		case p == records.Value && typed.Get("null") != "":
			if !isUnedited && typed.Get(name) != "" {
				return nil, invalid("The form has both a value and “Null value”. Clear the value to produce a " +
					"tombstone, or untick “Null value” to produce the value.")
			}
		case p == records.Key && typed.Get(name) == "":
			if len(old.Key) == 0 {
				data = old.Key // null and empty look the same in the form
			}
		case typed.Get(name+"-is") == typedAsJSON:
			if err := c.encodeTyped(ctx, typed, old, record, p); err != nil {
				return nil, err
			}
			continue
		case isUnedited && isJSON(p.Of(old)) && typed.Get(name+"-is") == "json":
			data = p.Of(old) // the form shows characters in place of their escapes
		default:
			if data, err = typedBytes(typed, name); err != nil {
				return nil, err
			}
		}
		setBytes(record, p, data)
		// A header must not name a schema for text that has replaced the encoded data.
		if typed.Get(name+"-is") != "hex" && !bytes.Equal(data, p.Of(old)) {
			if found, _ := c.records.codec.Decode(ctx, old, p); found.JSON != nil {
				p.Set(record, data)
			}
		}
	}
	return record, nil
}

func (s *Console) produce(k *cluster, r *http.Request) (string, error) {
	old, err := k.records.findOriginal(r)
	if err != nil {
		return "", invalid("Cannot read the record to copy. %s", sentence(cause(err).Error()))
	}
	t, err := k.topic(r.Context(), destinationOf(r.PostForm, old))
	if err != nil {
		return "", err
	}
	if err := k.checkInternal(r.Context(), t.Topic, r.PostFormValue("internal")); err != nil {
		return "", err
	}
	registryCtx, cancel := context.WithTimeout(r.Context(), 2*schemaWait) // leaves time to show the form again
	defer cancel()
	record, err := k.readRecord(registryCtx, r.PostForm, old)
	if err != nil {
		return "", err
	}
	rules := k.readWriteRules(r.Context(), registryCtx, t)
	if err := cmp.Or(rules.checkLimits(record), rules.checkTypedSchemas(registryCtx, r.PostForm, old, record)); err != nil {
		return "", explainFormRule(err)
	}
	partition, err := whole(r, "partition", "The partition", -1)
	if err != nil {
		return "", err
	}
	if partition < 0 && record.Topic == old.Topic && bytes.Equal(record.Key, old.Key) {
		partition = int64(old.Partition) // its producer may have another partitioner
	}
	record.Partition = int32(partition)
	keyedBy, sample := partitioner.Java, partitioner.NewSample(0)
	if partition < 0 {
		keyedBy, sample = k.records.place(r.Context(), rules, "", record)
	}
	if misfit := sample.Doubt(keyedBy, t.Topic); misfit != nil && k.PolicyOf(r.Context(), t.Topic).MayReplace(record) {
		return "", invalid("%s Enter the key's partition, or use weir produce %s.", sentence(misfit.Problem), misfit.Choices[0].Flag)
	}
	if int(partition) >= len(t.Partitions) {
		return "", invalid("Topic %s has no partition %d.", t.Topic, partition)
	}
	if err := rules.checkPartition(record); err != nil {
		return "", explainFormRule(err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), 10*time.Second)
	defer cancel()
	results, err := k.records.write(ctx, record)
	if err = cmp.Or(err, results.FirstErr()); err != nil {
		return "", k.explainWrite(record, err)
	}
	done := "produced"
	if describePartitioner(keyedBy) != "" {
		done += "-" + string(keyedBy)
	}
	if !sample.Fits(keyedBy) {
		done += "&done=misfit"
		for _, better := range sample.Better(keyedBy) {
			done += "&done=fits-" + string(better)
		}
	}
	if r.PostFormValue("key-ignore-rules")+r.PostFormValue("value-ignore-rules") != "" {
		done += "&done=rules"
	}
	return fmt.Sprintf("/topics/%s/%d/%d?done=%s", t.Topic, record.Partition, record.Offset, done), nil
}

// checkTypedSchemas requires the box “Write without a schema” for a record that may not fit its topic's schemas.
// It rejects the box if a format overrides it.
func (w *writeRules) checkTypedSchemas(ctx context.Context, typed url.Values, old, record *kgo.Record) error {
	isEncoded := func(p records.Part) bool { return typed.Get(p.String()+"-is") == typedAsJSON && p.Of(record) != nil }
	isChosen, encoded := typed.Get("verbatim") != "", slices.IndexFunc(keyAndValue, isEncoded)
	if isChosen && encoded < 0 {
		return nil
	}
	misfit := w.guard.Check(ctx, record)
	for _, p := range keyAndValue {
		hasChosenSubject := isEncoded(p) && strings.TrimSpace(typed.Get(p.String()+"-subject")) != ""
		if _, hadID := records.Find(old, p); misfit != nil || !hadID || record.Topic == old.Topic || hasChosenSubject {
			continue
		}
		if err := w.guard.CheckID(ctx, record, p); err != nil {
			misfit = fmt.Errorf("%w. Enter the subject %s to encode it anew, or choose %s to keep its schema id",
				err, p.Subject(record.Topic), formControls["--verbatim"])
		}
	}
	switch {
	case !isChosen:
		return misfit
	case misfit == nil:
		return fmt.Errorf("the form has both %s and a %s format that encodes with one. Choose the format JSON or text, "+
			"or untick the box", formControls["--verbatim"], keyAndValue[encoded])
	}
	return nil
}

// explainFormRule returns the error of a form whose record breaks a rule of weir produce.
func explainFormRule(err error) error {
	return invalid("%s", sentence(adviseControls(err, formControls, "Use weir produce").Error()))
}

// describePartitioner returns a sentence about a partitioner, or "" for the default.
func describePartitioner(k partitioner.Kind) string {
	if k == "" || k == partitioner.Java {
		return ""
	}
	return fmt.Sprintf("The console uses %s's partitioner, which fits the keys in this topic.", k)
}

// place sets the partitions of records, and returns their partitioner. If that is "", the first key
// makes it sample the topic. Otherwise the sample is empty.
func (c *recordReader) place(
	ctx context.Context, rules *writeRules, k partitioner.Kind, all ...*kgo.Record,
) (partitioner.Kind, *partitioner.Sample) {
	partitions := int32(len(rules.topic.Partitions))
	sample := partitioner.NewSample(partitions)
	keyless := rules.anyPartition()
	for _, r := range all {
		if r.Partition = keyless; r.Key == nil {
			continue
		}
		if k == "" {
			sample = c.sampleKeys(ctx, rules.topic)
			k = sample.Kind()
		}
		r.Partition = k.Partition(r.Key, partitions)
	}
	return k, sample
}

// sampleKeys samples a topic within the memory for reads.
func (c *recordReader) sampleKeys(ctx context.Context, t kadm.TopicDetail) *partitioner.Sample {
	ctx, cancel := context.WithTimeout(ctx, peek.SampleTime)
	defer cancel()
	select {
	case c.reads <- struct{}{}:
		defer func() { <-c.reads }()
	case <-ctx.Done():
		return partitioner.NewSample(0)
	}
	return peek.SampleKeys(ctx, c.Client, t, newUnpacker(ctx, maxOne).decompress)
}
