package console

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

type producePage struct {
	form
	topicFrame
	From    string            // the record that is sent again, as partition/offset, or ""
	Schemas map[string]string // with which the key and the value can be written, see nameSchemas
}

// newRecord shows the form for a record. If the address names a record, the form has its contents.
func (s *Console) newRecord(k *cluster, r *http.Request, f form) (*page, error) {
	t, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	from := r.URL.Query().Get("from")
	var old *kgo.Record
	if from != "" {
		old, err = k.records.findAgain(r, from)
		if err != nil && f.Values == nil {
			return nil, err
		}
	}
	if old != nil && f.Values == nil {
		f.Values = k.records.typedRecord(r.Context(), old)
	}
	return &page{Template: "produce", Title: "Produce to " + t.Topic, Section: "topics",
		Data: producePage{
			form:       f,
			topicFrame: frame(t, "produce"),
			From:       from,
			Schemas:    k.records.nameSchemas(r.Context(), t.Topic, old),
		}}, nil
}

// findAgain returns the record of the topic at partition/offset.
func (c *recordReader) findAgain(r *http.Request, from string) (*kgo.Record, error) {
	partition, offset, _ := strings.Cut(from, "/")
	r.SetPathValue("partition", partition)
	r.SetPathValue("offset", offset)
	_, found, _, _, err := c.find(r)
	if large := (*tooLarge)(nil); errors.As(err, &large) {
		return nil, &failure{http.StatusRequestEntityTooLarge, "This record is too large for a form."}
	}
	if err != nil {
		return nil, err
	}
	return found.Record, nil
}

// typedRecord returns what a user would have to type for a record. Data with a schema becomes JSON.
// Other bytes that are not text become hexadecimal numbers.
func (c *decoder) typedRecord(ctx context.Context, r *kgo.Record) url.Values {
	v := url.Values{}
	for name, data := range map[string][]byte{"key": r.Key, "value": r.Value} {
		if text, ok := c.decodeForForm(ctx, data); ok {
			v.Set(name, text)
			v.Set(name+"-is", typedAsJSON)
		} else if fitsField(data, name == "value") {
			v.Set(name, string(data))
			if isJSON(data) {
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
	v.Set("headers", typedHeaders(r))
	return v
}

// fitsField reports whether a browser sends data back as it is. Fields for one line lose line
// breaks, and others the first one.
func fitsField(data []byte, lines bool) bool {
	if !utf8.Valid(data) || bytes.ContainsAny(data, "\r\x00") {
		return false
	}
	return !bytes.HasPrefix(data, []byte("\n")) && (lines || !bytes.Contains(data, []byte("\n")))
}

func typedHeaders(r *kgo.Record) string {
	var lines []string
	for _, h := range r.Headers {
		value, _ := visible(h.Value, maxForm)
		lines = append(lines, safe(h.Key)+": "+value)
	}
	return strings.Join(lines, "\n")
}

// typedBytes returns a field of the form as bytes.
func (c *recordReader) typedBytes(r *http.Request, field string) ([]byte, error) {
	// Browsers write each line break as two characters.
	text := strings.ReplaceAll(r.PostFormValue(field), "\r\n", "\n")
	switch r.PostFormValue(field + "-is") {
	case "hex":
	case "json":
		var any json.RawMessage
		if err := json.Unmarshal([]byte(text), &any); err != nil {
			return nil, invalid("The %s is not valid JSON: %s. To produce it unchanged, choose the format text.",
				field, err)
		}
		return []byte(text), nil
	case typedAsJSON:
		return c.encodeTyped(r, field, text)
	default:
		return []byte(text), nil
	}
	data, err := hex.DecodeString(strings.Join(strings.Fields(text), ""))
	if err != nil {
		return nil, invalid("The %s must be hexadecimal bytes, such as 00 ff 1a.", field)
	}
	return data, nil
}

// readRecord returns the record that was typed. Headers that were not changed stay exactly as they
// were, also if they are not text.
func (c *recordReader) readRecord(r *http.Request) (*kgo.Record, error) {
	key, err := c.typedBytes(r, "key")
	if err != nil {
		return nil, err
	}
	record := &kgo.Record{}
	if len(key) > 0 {
		record.Key = key
	}
	if r.PostFormValue("null") == "" {
		if record.Value, err = c.typedBytes(r, "value"); err != nil {
			return nil, err
		}
	}
	typed := strings.ReplaceAll(r.PostFormValue("headers"), "\r\n", "\n")
	if from := r.URL.Query().Get("from"); from != "" {
		if old, err := c.findAgain(r, from); err == nil && typed == typedHeaders(old) {
			record.Headers = slices.Clone(old.Headers)
			return record, nil
		}
	}
	headers, err := pairs(typed, ":")
	for _, h := range headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
	}
	return record, err
}

func (s *Console) produce(k *cluster, r *http.Request) (string, error) {
	record, err := k.records.readRecord(r)
	if err != nil {
		return "", err
	}
	name := strings.TrimSpace(r.PostFormValue("topic"))
	if name == "" {
		name = r.PathValue("topic")
	}
	t, err := k.topic(r.Context(), name)
	if err != nil {
		return "", err
	}
	record.Topic = t.Topic
	partition, err := whole(r, "partition", "The partition", -1)
	if err != nil {
		return "", err
	}
	if partition < 0 {
		partition = int64(kgo.StickyKeyPartitioner(nil).ForTopic(t.Topic).Partition(record, len(t.Partitions)))
	}
	record.Partition = int32(partition)
	if int(partition) >= len(t.Partitions) {
		return "", invalid("Topic %s has no partition %d.", t.Topic, partition)
	}
	ctx, cancel := context.WithTimeout(r.Context(), 10*time.Second)
	defer cancel()
	if err = k.records.write(ctx, t.Topic, record).FirstErr(); err != nil {
		return "", k.ProduceError(record, err)
	}
	return fmt.Sprintf("/topics/%s/%d/%d?done=produced", t.Topic, record.Partition, record.Offset), nil
}
