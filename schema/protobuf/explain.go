package protobuf

import (
	"slices"
	"strings"
)

// problem is a difference because of which a reader cannot read all records of a writer. In its
// words, {path} stands for where it is, and {reader} and {writer} for the names of the schemas.
type problem struct{ name, words string }

var (
	packageChanged = problem{"PACKAGE_CHANGED",
		"The package at {path} in the {reader} schema does not match the package in the {writer} schema"}
	messageRemoved = problem{"MESSAGE_REMOVED",
		"The {reader} schema is missing a MESSAGE type at path {path} in the {writer} schema"}
	multipleFieldsMovedToOneof = problem{"MULTIPLE_FIELDS_MOVED_TO_ONEOF",
		"Multiple fields in the oneof at path {path} in the {reader} schema are outside a oneof in the " +
			"{writer} schema"}
	fieldMovedToExistingOneof = problem{"FIELD_MOVED_TO_EXISTING_ONEOF",
		"A field in the oneof at path {path} in the {reader} schema is outside an existing oneof in the " +
			"{writer} schema"}
	oneofFieldRemoved = problem{"ONEOF_FIELD_REMOVED",
		"The {reader} schema is missing a oneof field at path {path} in the {writer} schema"}
	requiredFieldAdded = problem{"REQUIRED_FIELD_ADDED",
		"A required field  at path {path} in the {reader} schema is missing in the {writer} schema"}
	requiredFieldRemoved = problem{"REQUIRED_FIELD_REMOVED",
		"The {reader} schema is missing a required field at path: {path} in the {writer} schema"}
	fieldNumericLabelChanged = problem{"FIELD_NUMERIC_LABEL_CHANGED",
		"The label for a NUMERIC field at path {path} in the {reader} schema does not match its label in " +
			"the {writer} schema"}
	fieldScalarKindChanged = problem{"FIELD_SCALAR_KIND_CHANGED",
		"The kind of a SCALAR field at path {path} in the {reader} schema does not match its kind in the " +
			"{writer} schema"}
	fieldNamedTypeChanged = problem{"FIELD_NAMED_TYPE_CHANGED",
		"The type of a MESSAGE field at path {path} in the {reader} schema does not match its type in " +
			"the {writer} schema"}
	fieldKindChanged = problem{"FIELD_KIND_CHANGED",
		"The type of a field at path {path} in the {reader} schema does not match the {writer} schema"}
)

// The limits of an explanation. Types can refer to each other in more ways than memory can hold.
const (
	maxReasons     = 1000
	maxExplanation = 1 << 20 // bytes of all reasons
)

// report adds the reason for a problem. The path is that of the types and oneofs around it, and
// ends with the given names.
func (c *comparison) report(p problem, names ...string) {
	c.found++
	if len(c.reasons) == maxReasons || c.size > maxExplanation {
		return
	}
	path := "'#/" + strings.Join(append(slices.Clip(c.path), names...), "/") + "'"
	words := strings.NewReplacer("{path}", path, "{reader}", c.names.Reader, "{writer}", c.names.Writer)
	reason := `{errorType:"` + p.name + `", description:"` + words.Replace(p.words) + `"}`
	c.reasons = append(c.reasons, reason)
	c.size += len(reason)
}
