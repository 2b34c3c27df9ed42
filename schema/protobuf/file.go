package protobuf

// file is a parsed schema. It has what the text of the schema says, in the same order, and no
// comments.
type file struct {
	syntax        string // "proto2", "proto3", or nothing if the text does not say it
	packageName   string
	imports       []string
	publicImports []string
	options       []option
	messages      []*message
	enums         []*enum
	extends       []*extend
	services      []*service
}

// message is also an entry of the table of types, see scope.
type message struct {
	name       string
	reserved   []numbers
	options    []option
	fields     []*field
	oneofs     []*oneof
	groups     []*group
	extensions []extensions
	extends    []*extend
	messages   []*message
	enums      []*enum
}

type enum struct {
	name     string
	reserved []numbers
	options  []option
	values   []enumValue
}

type enumValue struct {
	name    string
	number  int32
	options []option
}

// field is a field of a message, a oneof, a group or an extension.
type field struct {
	label        string   // "required", "optional", "repeated" or nothing
	kind         typeName // of the values, if the field is a map
	key          string   // the type of the keys, if the field is a map
	name         string
	number       int32
	options      []option // without the default value and the name in JSON
	defaultValue *string
	jsonName     *string
}

// typeName is the name of a type, as the text of the schema writes it. If it is no scalar type,
// resolve finds its definition.
type typeName struct {
	text       string
	definition *scope
}

type oneof struct {
	name    string
	options []option
	fields  []*field
	groups  []*group
}

// group is a field whose type is defined in place, from the time before nested messages.
type group struct {
	label  string
	name   string
	number int32
	fields []*field
}

// numbers is one statement that reserves the numbers and names of fields or of an enum's values.
type numbers []numberRange

// numberRange is a range with both ends, or a name.
type numberRange struct {
	first, last int32
	name        string
}

// extensions are the numbers that other files can use for fields of a message.
type extensions struct {
	numbers numbers
	options []option
}

// extend adds fields to a message that is defined elsewhere.
type extend struct {
	message typeName
	fields  []*field
}

type service struct {
	name    string
	options []option
	methods []*method
}

type method struct {
	name              string
	request, response typeName
	requestStreams    bool
	responseStreams   bool
	options           []option
}

// option is a setting of a declaration, such as (my.option).part = 5.
type option struct {
	name  string // without the parentheses around the name of an extension
	path  []part // the parts of the value that are set, if it is not the whole value
	value value

	isExtension bool   // whether the name was in parentheses
	definition  *scope // of the extension, if it is known
}

// part is a name in the path of an option.
type part struct {
	name        string
	isExtension bool
}

// value is the value of an option.
type value struct {
	kind    valueKind
	text    string  // of a word or a string
	list    []value // the values of a list
	entries []entry // the fields of a message
}

type valueKind int

const (
	wordValue valueKind = iota // a number, a symbol, true or false
	stringValue
	listValue
	messageValue
)

type entry struct {
	key   string
	value value
}

// maxNumber is the highest number of a field, for which schemas also write "max".
const maxNumber = 1<<29 - 1
