package jsonschema

import (
	"fmt"
	"strings"

	"weir/schema"
)

// The limits of an explanation. Schemas that repeat their parts in each other can have more reasons
// than memory can hold.
const (
	maxReasons = 1000
	maxText    = 1 << 20 // bytes of all reasons
)

// sentence is a reason in the words of Confluent's registry: for a path, the name of the reader and
// the name of the writer.
type sentence string

const (
	typeDiffers sentence = "A type at path '%[1]s' is different between the %[2]s schema and the %[3]s " +
		"schema"
	valueDiffers sentence = "The value at path '%[1]s' is different between the %[2]s and %[3]s schema"
	isNew        sentence = "The keyword at path '%[1]s' in the %[2]s schema is not present in the %[3]s schema"
	isLess       sentence = "The value at path '%[1]s' in the %[2]s schema is less than its value in the %[3]s schema"
	isMore       sentence = "The value at path '%[1]s' in the %[2]s schema is more than its value in the %[3]s schema"
	hasFewer     sentence = "An array or combined type at path '%[1]s' has fewer elements in the %[2]s schema than " +
		"the %[3]s schema"
	hasMore sentence = "An array or combined type at path '%[1]s' has more elements in the %[2]s schema than " +
		"the %[3]s schema"
	addedToOpen sentence = "The %[2]s schema has an open content model and has a property or item at path '%[1]s' " +
		"which is missing in the %[3]s schema"
	requiredInUnopen sentence = "The %[2]s schema has an unopen content model and has a required property at " +
		"path '%[1]s' which is missing in the %[3]s schema"
	addedUncovered sentence = "The %[2]s schema has a property or item at path '%[1]s' which is missing in the %[3]s " +
		"schema and is not covered by its partially open content model"
	removedFromClosed sentence = "The %[2]s has a closed content model and is missing a property or item present at " +
		"path '%[1]s' in the %[3]s schema"
	removedUncovered sentence = "A property or item is missing in the %[2]s schema but present at path '%[1]s' in " +
		"the %[3]s schema and is not covered by its partially open content model"
	unexplained sentence = ""
)

// lenientProblems has the changes that schema.Lenient allows. It assumes that records have only the
// properties that their schema names.
var lenientProblems = map[string]bool{
	"ADDITIONAL_PROPERTIES_NARROWED":                               true,
	"ADDITIONAL_PROPERTIES_REMOVED":                                true,
	"UNEVALUATED_PROPERTIES_NARROWED":                              true,
	"UNEVALUATED_PROPERTIES_REMOVED":                               true,
	"OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL":                true,
	"REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL":   true,
	"PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL":                   true,
	"PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL":   true,
	"PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL": true,
}

// explanation collects the reasons of a comparison.
type explanation struct {
	names   schema.Names
	reasons []string
	size    int // bytes of reasons
	silent  int // if it is not 0, the comparison needs only its result

	isLenient bool
}

// report adds a reason, and returns false for the result of the comparison. It returns true instead
// if the policy allows the problem.
func (e *explanation) report(problem string, why sentence, at *place) bool {
	if e.isLenient && lenientProblems[problem] {
		return true
	}
	if e.silent > 0 || len(e.reasons) == maxReasons || e.size > maxText {
		return false
	}
	description := ""
	if why != unexplained {
		description = fmt.Sprintf(string(why), at, e.names.Reader, e.names.Writer)
	}
	reason := fmt.Sprintf(`{errorType:"%s", description:"%s'}`, problem, description)
	e.size += len(reason)
	e.reasons = append(e.reasons, reason)
	return false
}

// nameProblem returns the name of a problem with a keyword: maxLength becomes MAX_LENGTH.
func nameProblem(keyword, change string) string {
	var name strings.Builder
	for _, c := range keyword {
		if c >= 'A' && c <= 'Z' {
			name.WriteByte('_')
		}
		name.WriteRune(c)
	}
	return strings.ToUpper(name.String()) + change
}
