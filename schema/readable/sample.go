package readable

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/schema/avro"
)

const sampleUUID = "00000000-0000-4000-8000-000000000000"

// A sampler builds a sample. T identifies the types that can contain themselves.
type sampler[T comparable] struct {
	out   []byte
	open  []T // the types around the current value
	steps int
}

func (s *sampler[T]) add(json string) { s.out = append(s.out, json...) }

// wants reports whether an optional value of a type belongs in the sample.
func (s *sampler[T]) wants(t T) bool {
	return len(s.out) < 4<<10 && len(s.open) < 12 && !slices.Contains(s.open, t)
}

// within calls add for a value of a type. A schema can require an infinite or a huge value, whose rest
// becomes null.
func (s *sampler[T]) within(t T, add func()) {
	if s.steps++; s.steps > 10_000 || len(s.out) > 1<<20 || len(s.open) > 100 {
		s.add("null")
		return
	}
	s.open = append(s.open, t)
	add()
	s.open = s.open[:len(s.open)-1]
}

type avroSampler struct{ sampler[*avro.Type] }

func (a avroFormat) sample() []byte {
	var s avroSampler
	s.addValue(a.root)
	return s.out
}

func (s *avroSampler) addValue(t *avro.Type) {
	s.within(t, func() {
		switch t.Kind {
		case avro.Record:
			s.add("{")
			for i := range t.Fields {
				s.addField(&t.Fields[i])
			}
			s.add("}")
		case avro.Array:
			if s.add("["); s.wants(t.Items[0]) {
				s.addValue(t.Items[0])
			}
			s.add("]")
		case avro.Map:
			if s.add("{"); s.wants(t.Items[0]) {
				s.add(`"key":`)
				s.addValue(t.Items[0])
			}
			s.add("}")
		case avro.Union:
			s.addBranch(t)
		default:
			s.out = appendAvroSample(s.out, t)
		}
	})
}

// addField uses the default of a scalar. Those of other types are usually empty, and show no structure.
func (s *avroSampler) addField(f *avro.Field) {
	s.out = appendName(s.out, f.Name)
	if f.Default() != nil && len(f.Type.Items) == 0 && f.Type.Kind != avro.Record && len(s.out) < 1<<20 {
		if data, err := f.Type.AppendData(nil, f.Default().String()); err == nil {
			if json, err := avroReader.Convert(f.Type, data); err == nil {
				s.add(string(json))
				return
			}
		}
	}
	s.addValue(f.Type)
}

func (s *avroSampler) addBranch(union *avro.Type) {
	for _, isSuitable := range []func(*avro.Type) bool{
		func(b *avro.Type) bool { return b.Kind != avro.Null && s.wants(b) },
		func(b *avro.Type) bool { return b.Kind != avro.Record },
		func(b *avro.Type) bool { return !slices.Contains(s.open, b) },
	} {
		if i := slices.IndexFunc(union.Items, isSuitable); i >= 0 {
			start, branch := len(s.out), union.Items[i]
			if s.addValue(branch); isAmbiguous(union, branch, s.out[start:]) {
				s.out = append(slices.Insert(s.out, start, appendLabel(nil, branch.FullName())...), '}')
			}
			return
		}
	}
	s.add("null")
}

func appendAvroSample(out []byte, t *avro.Type) []byte {
	logical, _ := t.Property("logicalType").Text()
	switch {
	case t.Kind == avro.Null:
		return append(out, "null"...)
	case t.Kind == avro.Boolean:
		return append(out, "false"...)
	case t.Kind == avro.Enum && len(t.Symbols) > 0:
		return appendText(out, t.Symbols[0])
	case t.Kind == avro.String && logical == logicalUUID || binaryType(t) == logicalUUID:
		return appendText(out, sampleUUID)
	case t.Kind == avro.Fixed:
		return avroPresenter{}.AppendBytes(out, t, make([]byte, min(t.Size, 64<<10)))
	case binaryType(t) == logicalDecimal || binaryType(t) == logicalDuration:
		return avroPresenter{}.AppendBytes(out, t, make([]byte, 12))
	case binaryType(t) == logicalUnscaled:
		return appendHex(out, []byte{0})
	case usualShape(t) == number:
		return append(out, '0')
	case t.Kind == avro.Int || t.Kind == avro.Long:
		return appendText(out, sampleTime.Format(clockOf(t).layout))
	}
	return append(out, `""`...)
}

type protoSampler struct{ sampler[message] }

func (p *protoFormat) sample() []byte {
	var s protoSampler
	s.addMessage(p.message)
	return s.out
}

func (s *protoSampler) addMessage(m message) {
	switch form := shortForms[m.FullName()]; {
	case form != nil:
		s.add(form.sample())
	case m.FullName() == valueName:
		s.add(`""`)
	case isWrapper(m):
		s.within(m, func() { s.addField(m.Fields().Get(0)) })
	default:
		s.within(m, func() {
			s.add("{")
			for i := range m.Fields().Len() {
				if f := m.Fields().Get(i); s.wantsField(f) {
					s.out = appendName(s.out, string(f.Name()))
					s.addField(f)
				}
			}
			s.add("}")
		})
	}
}

func (s *protoSampler) wantsField(f field) bool {
	if o := f.ContainingOneof(); o != nil && o.Fields().Get(0) != f {
		return false
	}
	value := cmp.Or(f.MapValue(), f)
	return f.Cardinality() == protoreflect.Required || !isMissing(value) && s.wants(value.Message())
}

func (s *protoSampler) addField(f field) {
	switch {
	case f.IsMap():
		keys := map[protoreflect.Kind]string{protoreflect.StringKind: "key", protoreflect.BoolKind: "false"}
		s.add(`{"` + cmp.Or(keys[f.MapKey().Kind()], "0") + `":`)
		s.addValue(f.MapValue())
		s.add("}")
	case f.IsList():
		s.add("[")
		s.addValue(f)
		s.add("]")
	default:
		s.addValue(f)
	}
}

func (s *protoSampler) addValue(f field) {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		s.addMessage(f.Message())
	case protoreflect.EnumKind:
		s.out = appendText(s.out, string(f.Enum().Values().Get(0).Name()))
	case protoreflect.StringKind, protoreflect.BytesKind:
		s.add(`""`)
	case protoreflect.BoolKind:
		s.add("false")
	default:
		s.add("0")
	}
}

type jsonSampler struct {
	sampler[*node]
	imports map[string]*node
}

func (j *jsonFormat) sample() []byte {
	s := jsonSampler{imports: map[string]*node{}}
	for _, i := range j.imports {
		s.imports[i.Name], _ = new(parser).parse([]byte(i.Text)) // the sample of an invalid schema is {}
	}
	root, _ := new(parser).parse([]byte(j.source))
	s.addValue(root, root)
	return s.out
}

// resolve follows a reference from a schema in the document root.
func (s *jsonSampler) resolve(t, root *node) (target, targetRoot *node) {
	reference := t.member("$ref")
	if reference == nil {
		return t, root
	}
	file, pointer, _ := strings.Cut(reference.text, "#")
	if file != "" {
		root = s.imports[file]
	}
	t = root
	for _, name := range strings.Split(pointer, "/")[1:] {
		t = t.member(name)
	}
	return t, root
}

// itemsOf returns the elements or members of a keyword's value.
func itemsOf(t *node, keyword string) []*node {
	if v := t.member(keyword); v != nil {
		return v.items
	}
	return nil
}

// firstOf returns a keyword's value, or its first element other than "null", or nil.
func firstOf(t *node, keyword string) *node {
	if v := t.member(keyword); v == nil || v.shape != array {
		return v
	}
	for _, item := range itemsOf(t, keyword) {
		if cmp.Or(item.member("type"), item).text != "null" {
			return item
		}
	}
	return nil
}

var sampleFormats = map[string]string{"date-time": "2025-01-31T12:30:00Z", "date": "2025-01-31", "time": "12:30:00Z",
	"uuid": sampleUUID, "email": "name@example.com", "uri": "https://example.com/"}

func (s *jsonSampler) addValue(t, root *node) {
	s.within(t, func() {
		given := cmp.Or(t.member("const"), t.member("default"), firstOf(t, "examples"), firstOf(t, "enum"))
		choice := cmp.Or(firstOf(t, "oneOf"), firstOf(t, "anyOf"), firstOf(t, "allOf"))
		switch kind := cmp.Or(firstOf(t, "type"), &node{}).text; {
		case given != nil:
			s.out = splice(s.out, given, nil)
		case t.member("$ref") != nil:
			s.addValue(s.resolve(t, root))
		case choice != nil && t.member("properties") == nil:
			s.addValue(choice, root)
		case kind == "string":
			s.out = appendText(s.out, cmp.Or(sampleFormats[cmp.Or(t.member("format"), &node{}).text], "text"))
		case kind == "integer" || kind == "number":
			s.add(cmp.Or(t.member("minimum"), t.member("maximum"), &node{source: "1"}).source)
		case kind == "boolean":
			s.add("false")
		case kind == "null":
			s.add("null")
		case kind == "array":
			s.add("[")
			if item, root := s.resolve(firstOf(t, "items"), root); item != nil && s.wants(item) {
				s.addValue(item, root)
			}
			s.add("]")
		default:
			s.addProperties(t, root)
		}
	})
}

func (s *jsonSampler) addProperties(t, root *node) {
	isRequired := map[string]bool{}
	for _, name := range itemsOf(t, "required") {
		isRequired[name.text] = true
	}
	s.add("{")
	for _, property := range itemsOf(t, "properties") {
		if target, _ := s.resolve(property, root); isRequired[property.name] || s.wants(target) {
			s.out = appendName(s.out, property.name)
			s.addValue(property, root)
		}
	}
	s.add("}")
}
