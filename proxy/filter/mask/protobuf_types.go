package mask

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/schema/protobuf"
	"weir/schema/remote"
	"weir/schema/serde"
)

// A record's message index is only the producer's claim. Most serializers take it from their generated
// class, which can be from any version of the subject, and they count nested types differently. So:
//
//  1. A record can have each name that its index means in any version, by any numbering. If a rule
//     specifies the message, it has only that name for the rule's paths.
//  2. It can have the fields that any version gives such a name, because versions rename and delete fields.
//  3. So can each message in it. Imported files have their own versions, which a class can combine freely.
//  4. It is masked as all these types in one pass (protobuf.go), so that no value is hashed twice.

// protobufFormat is the binary encoding of the messages of a schema.
type protobufFormat struct {
	versions []version // the record's own schema comes first
	types    *remote.Cache[claim, []*messageType]

	lock   sync.Mutex
	byName map[protoreflect.FullName][]*messageType // the results of linkTypes
}

// version is a file from which the producer of a record may have generated its classes.
type version struct {
	*serde.Codec
	isImport bool // no index refers to this file
}

// beginsLike reports whether the first message of another file has the same name.
func (v version) beginsLike(other *serde.Codec) bool {
	a, b := v.MessageTypes(), other.MessageTypes()
	return len(a) > 0 && len(b) > 0 && a[0].Name == b[0].Name
}

// messageType is one version of a type. It is immutable once findTypes has returned it.
type messageType struct {
	fields protoreflect.FieldDescriptors
	nested [][]*messageType // the versions of each field's type, by the field's index; nil for scalars

	isEntry, isAny, isJSON, isJSONList bool
}

// claim is what specifies the type of a record: a rule's message, or else the positions of its index.
type claim struct{ message, positions string }

// maxClaims limits the claims whose types are kept for a schema.
const maxClaims = 1000

func newProtobufFormat(own *serde.Codec) *protobufFormat {
	return &protobufFormat{versions: []version{{Codec: own}}, types: remote.NewCache[claim, []*messageType](maxClaims),
		byName: map[protoreflect.FullName][]*messageType{}}
}

var (
	errNotProtobuf = errors.New("not valid Protobuf for its schema")
	errNoIndex     = errors.New("without a valid Protobuf message index, so its type is unknown; set message in the rule")
)

func (f *protobufFormat) mask(m *editor, paths []path, data []byte) ([]byte, bool, error) {
	positions, content, err := protobuf.CutIndex(data)
	if err != nil || f.versions[0].MayLackIndex(data) {
		positions, content = nil, data
	}
	// Data without an index begins with a tag, which is at least 8. An index does so only for four levels
	// of nesting or more. So such data has none, unless a type is nested that deeply.
	if positions != nil && data[0] >= 8 {
		if _, err := f.findTypes("", positions); err != nil {
			positions, content = nil, data
		}
	}
	return f.maskContent(m, paths, positions, data, len(data)-len(content))
}

// maskWithHeader is mask for data whose index is in an id header.
func (f *protobufFormat) maskWithHeader(m *editor, paths []path, index, data []byte) ([]byte, bool, error) {
	positions, rest, _ := protobuf.CutIndex(index) // an invalid index has no positions
	if len(rest) > 0 {                             // consumers might read it as a part of the message
		return nil, false, errNotProtobuf
	}
	return f.maskContent(m, paths, positions, data, 0)
}

// maskContent masks the message that begins at start. positions is nil for a record without an index.
func (f *protobufFormat) maskContent(m *editor, paths []path, positions, data []byte, start int) ([]byte, bool, error) {
	m.reset(data)
	m.follow(paths)
	m.readings = m.readings[:0]
	for from, to := 0, 0; from < len(paths); from = to {
		for to < len(paths) && paths[to].message == paths[from].message {
			to++
		}
		types, err := f.findTypes(paths[from].message, positions)
		if err != nil {
			return nil, false, err
		}
		l := m.enterRecord(from, to)
		for _, t := range types {
			m.readings = append(m.readings, reading{message: t, scope: scope{level: l}})
		}
	}
	if !m.maskMessage(m.readings, start, len(data), 0) {
		return nil, false, errNotProtobuf
	}
	masked, changed := m.close()
	return masked, changed, nil
}

// findTypes returns the types that a record can have, for a rule's message or "".
func (f *protobufFormat) findTypes(message string, positions []byte) ([]*messageType, error) {
	if message != "" {
		positions = nil
	}
	if types, ok := f.types.Get(claim{message, string(positions)}); ok {
		return types, nil
	}
	var names []string
	if message != "" {
		protobuf.EachIndex(f.versions[0].MessageTypes(), func(name string, _ []byte) {
			if name == message {
				names = append(names, name)
			}
		})
		if names == nil {
			return nil, fmt.Errorf("encoded with a schema that lacks the rule's message %s; specify it with its package",
				message)
		}
	} else if positions != nil {
		for _, v := range f.versions {
			if v.isImport {
				continue
			}
			protobuf.EachMeaning(v.MessageTypes(), positions, func(name string) {
				if !slices.Contains(names, name) {
					names = append(names, name)
				}
			})
		}
	}
	f.lock.Lock()
	defer f.lock.Unlock()
	var types []*messageType
	for _, name := range names {
		types = append(types, f.linkTypes(protoreflect.FullName(name))...)
	}
	if types == nil {
		return nil, errNoIndex
	}
	f.types.Store(claim{message, string(positions)}, types, 1)
	return types, nil
}

// linkTypes returns the versions of a type. All fields of that type share them, so the work is the sum
// of the numbers of versions, and not their product. The caller holds f.lock.
func (f *protobufFormat) linkTypes(name protoreflect.FullName) []*messageType {
	if types, ok := f.byName[name]; ok {
		return types
	}
	var types []*messageType
	for _, d := range f.collectVersions(name) {
		isList := name == "google.protobuf.ListValue"
		types = append(types, &messageType{fields: d.Fields(), nested: make([][]*messageType, d.Fields().Len()),
			isEntry: d.IsMapEntry(), isAny: name == "google.protobuf.Any", isJSONList: isList,
			isJSON: isList || name == "google.protobuf.Struct" || name == "google.protobuf.Value"})
	}
	f.byName[name] = types // before the fields, which can lead back to it
	for _, t := range types {
		for i := range t.nested {
			if inner := t.fields.Get(i).Message(); inner != nil {
				t.nested[i] = f.linkTypes(inner.FullName())
			}
		}
	}
	return types
}

// collectVersions returns the versions of a type, without most that another one covers. Most versions
// only add fields, so usually one is left.
func (f *protobufFormat) collectVersions(name protoreflect.FullName) (all []descriptor) {
	for _, v := range f.versions {
		t := v.FindMessageType(string(name))
		if t == nil || slices.ContainsFunc(all, func(other descriptor) bool { return covers(other, t) }) {
			continue
		}
		// The record's own version, or what covers it, stays first: it decides the form of new values.
		if i := slices.IndexFunc(all, func(other descriptor) bool { return covers(t, other) }); i >= 0 {
			all[i] = t
		} else {
			all = append(all, t)
		}
	}
	return all
}

type descriptor = protoreflect.MessageDescriptor

// covers reports whether a type has all fields of another version of itself. The types of fields need
// only the same name, except for maps, whose keys are read as the field declares them.
func covers(t, other descriptor) bool {
	for i := range other.Fields().Len() {
		want := other.Fields().Get(i)
		f := t.Fields().ByNumber(want.Number())
		isSame := f != nil && f.Name() == want.Name() && f.JSONName() == want.JSONName() && f.Kind() == want.Kind() &&
			f.Cardinality() == want.Cardinality() && f.IsMap() == want.IsMap() &&
			(f.Message() == nil || f.Message().FullName() == want.Message().FullName()) &&
			(!f.IsMap() || f.MapKey().Kind() == want.MapKey().Kind())
		if !isSame {
			return false
		}
	}
	return t.IsMapEntry() == other.IsMapEntry()
}
