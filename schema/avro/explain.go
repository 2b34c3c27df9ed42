package avro

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/schema"
)

// The limits of an explanation. Schemas that repeat their types in each other can have more reasons
// than memory can hold.
const (
	maxReasons = 1000
	maxText    = 1 << 20 // bytes of all reasons
)

// explanation collects the reasons for the findings of a comparison.
type explanation struct {
	names   schema.Names
	reasons []string
	size    int // bytes of reasons
}

// add adds the reasons for findings, until the explanation is long enough.
func (e *explanation) add(findings []finding) {
	for i := range findings {
		if len(e.reasons) == maxReasons || e.size > maxText {
			return
		}
		if f := &findings[i]; f.inside != nil {
			e.add(f.inside)
		} else {
			reason := f.explain(e.names)
			e.size += len(reason)
			e.reasons = append(e.reasons, reason)
		}
	}
}

// explain returns a finding in the words of Confluent's registry.
func (f *finding) explain(names schema.Names) string {
	at := f.at.String()
	say := func(description, detail string) string {
		return fmt.Sprintf("{errorType:'%s', description:'%s', additionalInfo:'%s'}", f.problem, description, detail)
	}
	switch f.problem {
	case otherName:
		return say("The name of the schema has changed (path '"+at+"')", "expected: "+f.writer.Name.String())
	case otherSize:
		return say(fmt.Sprintf("The size of FIXED type field at path '%s' in the %s schema does not match with the %s "+
			"schema", at, names.Reader, names.Writer),
			fmt.Sprintf("expected: %d, found: %d", f.writer.Size, f.reader.Size))
	case missingDefault:
		return say(fmt.Sprintf("The field '%s' at path '%s' in the %s schema has no default value and is missing in "+
			"the %s schema", f.field, at, names.Reader, names.Writer), f.field)
	case missingBranch:
		return say(fmt.Sprintf("The %s schema is missing a type inside a union field at path '%s' in the %s schema",
			names.Reader, at, names.Writer), "reader union lacking writer type: "+f.writer.Kind.upper())
	case missingSymbols:
		symbols := joinSymbols(findMissingSymbols(f.pair))
		return say(fmt.Sprintf("The %s schema is missing enum symbols '%s' at path '%s' in the %s schema",
			names.Reader, symbols, at, names.Writer), symbols)
	}
	return say(fmt.Sprintf("The type (path '%s') of a field in the %s schema does not match with the %s schema",
		at, names.Reader, names.Writer),
		"reader type: "+f.reader.Kind.upper()+" not compatible with writer type: "+f.writer.Kind.upper())
}

// String returns the place as a path, such as /fields/0/type.
func (p *place) String() string {
	var parts []string
	for ; p.outer != nil; p = p.outer {
		part := p.word
		if part == "" {
			part = strconv.Itoa(p.index)
		}
		parts = append(parts, part)
	}
	slices.Reverse(parts)
	return "/" + strings.Join(parts, "/")
}
