package readable

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"weir/schema"
	"weir/schema/avro"
)

type avroFormat struct{ root *avro.Type }

func parseAvro(source string, imports []schema.Import) (*Schema, error) {
	parsed, err := avro.Parse(source, imports)
	if err != nil {
		return nil, err
	}
	markUnscaled(parsed.Type, map[*avro.Type]bool{})
	t := &Type{format: avroFormat{parsed.Type}, lacksBytes: !hasBinary(parsed.Type, map[*avro.Type]bool{})}
	if parsed.Type.Kind == avro.Record {
		t.name = parsed.Type.FullName()
	}
	return &Schema{types: []*Type{t}}, nil
}

func hasBinary(t *avro.Type, seen map[*avro.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	return isBinary(t) || slices.ContainsFunc(t.Items, func(item *avro.Type) bool { return hasBinary(item, seen) }) ||
		t.Kind == avro.Record && slices.ContainsFunc(t.Fields, func(f avro.Field) bool { return hasBinary(f.Type, seen) })
}

var avroReader = avro.DataReader{MaxSize: maxSize, Presenter: avroPresenter{}, IsAmbiguous: isAmbiguous}

func (a avroFormat) show(payload []byte) ([]byte, error) { return avroReader.Convert(a.root, payload) }

func (a avroFormat) showStandard(payload []byte) ([]byte, error) {
	return (&avro.DataReader{MaxSize: maxSize}).Convert(a.root, payload)
}

func (a avroFormat) writeStandard(json []byte) ([]byte, error) {
	return a.root.AppendData([]byte{}, string(json))
}

func (a avroFormat) write(base *writer, v, shown *node, original []byte) ([]byte, error) {
	old := avroOriginal{shown: shown}
	if shown != nil {
		old.Extent = avroReader.Locate(a.root, original)
	}
	w := &avroWriter{writer: base, out: make([]byte, 0, len(v.source)/2)}
	if w.writeValue(a.root, v, old); !w.canContinue(w.out) {
		return nil, w.err
	}
	if a.root.Kind == avro.Bytes { // Confluent's serializers omit the length
		_, size := binary.Varint(w.out)
		return w.out[size:], nil
	}
	return w.out, nil
}

// An avroOriginal is the value that an edit replaces. It is zero for a new value.
type avroOriginal struct {
	shown *node
	avro.Extent
}

// item returns a field or an element, or nothing for -1.
func (o avroOriginal) item(i int) avroOriginal {
	if o.shown == nil || i < 0 {
		return avroOriginal{}
	}
	return avroOriginal{o.shown.items[i], o.Parts[i]}
}

type avroWriter struct {
	*writer
	out       []byte
	isDefault bool                   // the input is a field's default, which has Avro's own notation
	defaults  map[*avro.Field][]byte // encoded once each, because nested defaults can repeat exponentially
}

func (w *avroWriter) writeValue(t *avro.Type, v *node, old avroOriginal) {
	switch {
	case !w.canContinue(w.out):
	case v.equals(old.shown):
		w.out = append(w.out, old.Data...)
	case t.Kind == avro.Record:
		w.writeRecord(t, v, old)
	case t.Kind == avro.Array || t.Kind == avro.Map:
		w.writeItems(t, v, old)
	case t.Kind == avro.Union:
		w.writeUnion(t, v, old)
	default:
		out, err := appendAvroScalar(w.out, t, v, w.isDefault)
		if !w.check(err) {
			if !mayBeAmount(v.text) {
				return
			}
			out = w.out // a probe also warns of an amount that is malformed, or that its decimal could not hold
		}
		w.out = out
		if isBinary(t) && v.shape == text && !w.isDefault {
			if looksReadable := isHex(v) || binaryType(t) != ""; looksReadable || differsInLatin1(v.text) {
				w.noteConflict(v, looksReadable, "one byte for each character")
			}
		}
	}
}

func (w *avroWriter) writeRecord(t *avro.Type, v *node, old avroOriginal) {
	if !w.hasShape(v, object) {
		return
	}
	values, stray := matchFields(t, v)
	if stray != nil && !w.isDefault && !w.isProbe {
		var names []string
		for i := range t.Fields {
			names = append(names, t.Fields[i].Name)
		}
		if slices.Contains(names, stray.name) {
			w.check(fmt.Errorf("%q occurs twice", stray.name))
		}
		w.check(unknownField(t.FullName(), stray.name, names))
	}
	for i, value := range values {
		f := &t.Fields[i]
		w.enter(f.Name, 0)
		if value != nil {
			w.writeValue(f.Type, value, old.item(i))
		} else {
			w.writeDefault(f)
		}
		w.leave()
	}
}

// matchFields returns the member of v for each field of a record, or nil. stray is a member that is
// unknown or repeated.
func matchFields(t *avro.Type, v *node) (values []*node, stray *node) {
	if slices.EqualFunc(t.Fields, v.items, func(f avro.Field, m *node) bool { return f.Name == m.name }) {
		return v.items, nil
	}
	positions := make(map[string]int, len(t.Fields))
	for i := range t.Fields {
		positions[t.Fields[i].Name] = i
	}
	values = make([]*node, len(t.Fields))
	for _, m := range v.items {
		if i, ok := positions[m.name]; ok && values[i] == nil {
			values[i] = m
		} else if stray == nil {
			stray = m
		}
	}
	return values, stray
}

func (w *avroWriter) writeDefault(f *avro.Field) {
	if !w.canContinue(w.out) {
		return
	}
	if data, ok := w.defaults[f]; ok {
		w.out = append(w.out, data...)
		return
	}
	if f.Default() == nil {
		w.check(errors.New("it is missing, and the schema has no default for it"))
		return
	}
	v, err := new(parser).parse([]byte(f.Default().String()))
	if !w.check(err) {
		return
	}
	start, wasDefault := len(w.out), w.isDefault
	w.isDefault = true
	w.writeValue(f.Type, v, avroOriginal{})
	if w.isDefault = wasDefault; w.err != nil && !wasDefault {
		w.err = fmt.Errorf("%w (in the schema's default for %q: specify a value)", w.err, f.Name)
	}
	if w.defaults == nil {
		w.defaults = map[*avro.Field][]byte{}
	}
	w.defaults[f] = w.out[start:]
}

// writeItems writes an array or a map as one block.
func (w *avroWriter) writeItems(t *avro.Type, v *node, old avroOriginal) {
	if !w.hasShape(v, usualShape(t)) {
		return
	}
	if len(v.items) > 0 {
		w.out = binary.AppendVarint(w.out, int64(len(v.items)))
	}
	for i, at := range v.pairWith(old.shown) {
		item, replaced := v.items[i], old.item(at)
		if t.Kind == avro.Map && at >= 0 {
			w.out = append(w.out, old.Parts[2*at].Data...)
			replaced.Extent = old.Parts[2*at+1]
		} else if t.Kind == avro.Map {
			w.out = appendSized(w.out, item.name)
		}
		w.enter(item.name, i)
		w.writeValue(t.Items[0], item, replaced)
		w.leave()
	}
	w.out = append(w.out, 0)
}

func (w *avroWriter) writeUnion(t *avro.Type, v *node, old avroOriginal) {
	choose := chooseBranch
	if w.isDefault {
		choose = defaultBranch
	} else if w.isProbe && namedBranch(t, v) >= 0 {
		w.writeValue(t.Items[namedBranch(t, v)], v.items[0], avroOriginal{})
		return
	}
	i, value, err := choose(t, v)
	if !w.check(err) {
		return
	}
	var replaced avroOriginal
	if before, _ := binary.Varint(old.Data); old.shown != nil && before == int64(i) {
		replaced = avroOriginal{old.shown, old.Parts[0]}
		if _, inner := old.shown.labeled(); inner != nil {
			replaced.shown = inner
		}
	}
	w.out = binary.AppendVarint(w.out, int64(i))
	w.writeValue(t.Items[i], value, replaced)
}

// mayBeAmount reports whether a person may have typed a string for a decimal, such as "$1,234.50" or none at all.
func mayBeAmount(text string) bool {
	isTyped := func(r rune) bool { return strings.ContainsRune("0123456789 +-.,'_eE%", r) || unicode.Is(unicode.Sc, r) }
	return text == "" || strings.ContainsAny(text, "0123456789") && !strings.ContainsFunc(text, func(r rune) bool { return !isTyped(r) })
}
