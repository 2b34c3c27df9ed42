package avro

import (
	"strings"
	"unicode"
)

// Kind is the name of a primitive type, or says how a type is made of others.
type Kind string

// The kinds of types.
const (
	Null    Kind = "null"
	Boolean Kind = "boolean"
	Int     Kind = "int"
	Long    Kind = "long"
	Float   Kind = "float"
	Double  Kind = "double"
	Bytes   Kind = "bytes"
	String  Kind = "string"
	Record  Kind = "record"
	Enum    Kind = "enum"
	Fixed   Kind = "fixed"
	Array   Kind = "array"
	Map     Kind = "map"
	Union   Kind = "union"
)

// isPrimitive reports whether a type of this kind needs only its name.
func (k Kind) isPrimitive() bool {
	switch k {
	case Null, Boolean, Int, Long, Float, Double, Bytes, String:
		return true
	}
	return false
}

// isReserved reports whether a name means a kind of types, so that a type of this name needs its
// namespace in front.
func (k Kind) isReserved() bool {
	switch k {
	case Record, Enum, Fixed, Array, Map, Union:
		return true
	}
	return k.isPrimitive()
}

// A Type is a type of an Avro schema. All uses of a named type share one Type. Other types have a
// Type for each place in the text, because explanations name the place.
type Type struct {
	Kind        Kind
	Properties  []Property
	Items       []*Type // the elements of an array, the values of a map, or the branches of a union
	*Definition         // of a record, an enum or a fixed
}

// A Definition is what only named types have.
type Definition struct {
	Name    Name
	Fields  []Field  // of a record
	Symbols []string // of an enum
	Size    int32    // of a fixed

	aliases []Name
	doc     *string
	unknown *string // the symbol of an enum that stands for all symbols that a reader lacks
	isError bool    // whether a record was declared as an error
}

// A Field is a field of a record.
type Field struct {
	Name string
	Type *Type

	aliases    []string
	doc        *string
	value      *Value // the default
	order      string // how records are sorted by the field, unless in ascending order
	properties []Property
}

// Default returns the default of the field, which need not fit its type, or nil.
func (f *Field) Default() *Value { return f.value }

// A Property is an attribute that Avro does not define for a type, or a part of a logical type.
type Property struct {
	Name string
	Value
}

// Property returns a property, or nil.
func (t *Type) Property(name string) *Value {
	for i := range t.Properties {
		if t.Properties[i].Name == name {
			return &t.Properties[i].Value
		}
	}
	return nil
}

// FullName returns the name by which a union tells its branches apart.
func (t *Type) FullName() string {
	if t.Definition != nil {
		return t.Name.String()
	}
	return string(t.Kind)
}

// A Name is the name of a type.
type Name struct{ Namespace, Short string }

func (n Name) String() string {
	if n.Namespace == "" {
		return n.Short
	}
	return n.Namespace + "." + n.Short
}

// relativeTo returns how a schema writes the name inside a namespace.
func (n Name) relativeTo(namespace string) string {
	if n.Namespace != "" && n.Namespace == namespace && !Kind(n.Short).isReserved() {
		return n.Short
	}
	return n.String()
}

// parseName reads a name. If it has no dot, it belongs to namespace.
func parseName(s, namespace string) (Name, error) {
	if dot := strings.LastIndexByte(s, '.'); dot >= 0 {
		namespace = s[:dot]
		s = s[dot+1:]
	}
	return Name{namespace, s}, checkName(s)
}

// checkName checks the last part of a name. Avro's library for Java does not check the namespace.
func checkName(s string) error {
	if s == "" {
		return refuse("Empty name")
	}
	for i, c := range s {
		isLetter := c == '_' || unicode.IsLetter(c) && c <= 0xFFFF
		if i == 0 && !isLetter {
			return refuse("Illegal initial character: %s", s)
		}
		if !isLetter && (!unicode.IsDigit(c) || c > 0xFFFF) {
			return refuse("Illegal character in: %s", s)
		}
	}
	return nil
}
