package avro

import (
	"slices"

	"weir/schema"
)

// The limits of a comparison. Small schemas that refer to their own types in many ways can have
// more pairs of types than a program can compare.
const (
	maxSteps    = 5_000_000 // branches, fields and symbols to look at
	pairSteps   = 20        // what a pair of types costs, because its result is kept
	maxNesting  = 10_000    // types inside each other
	maxBranches = 100       // of unions of which each branch is compared with each
)

// ExplainUnreadable implements schema.Schema. The reasons and their order are those of Avro's
// library for Java. In particular, it compares a pair of types only once, and names the place where
// it met them first.
func (s *Schema) ExplainUnreadable(writer schema.Schema, names schema.Names) []string {
	c := &comparison{known: map[pair][]finding{}, fields: map[*Type]map[string]*Field{}}
	findings := c.compare(s.Type, writer.(*Schema).Type, &place{})
	if c.fault != "" {
		return []string{c.fault}
	}
	e := &explanation{names: names}
	e.add(findings)
	return e.reasons
}

// comparison compares the types of a reader with those of a writer.
type comparison struct {
	known   map[pair][]finding          // empty for types that are still compared
	fields  map[*Type]map[string]*Field // of the records of the writer, by name
	steps   int
	nesting int
	fault   string // why the comparison was given up
}

type pair struct{ reader, writer *Type }

// place is where two types were compared: the word is an attribute of the schema of the reader, or
// empty for an element of a list.
type place struct {
	outer *place
	word  string
	index int
}

func (p *place) attribute(word string) *place { return &place{outer: p, word: word} }

func (p *place) element(index int) *place { return &place{outer: p, index: index} }

// problem says in which way two types do not fit.
type problem string

const (
	otherType      problem = "TYPE_MISMATCH"
	otherName      problem = "NAME_MISMATCH"
	otherSize      problem = "FIXED_SIZE_MISMATCH"
	missingDefault problem = "READER_FIELD_MISSING_DEFAULT_VALUE"
	missingBranch  problem = "MISSING_UNION_BRANCH"
	missingSymbols problem = "MISSING_ENUM_SYMBOLS"
)

// finding is a problem, or the findings for a pair of types inside.
type finding struct {
	problem
	pair
	at     *place
	field  string
	inside []finding
}

// joinFindings adds the findings for a pair of types inside.
func joinFindings(findings, inside []finding) []finding {
	if len(inside) == 0 {
		return findings
	}
	return append(findings, finding{inside: inside})
}

// countSteps adds to the steps, and reports whether the comparison goes on.
func (c *comparison) countSteps(n int) bool {
	c.steps += n
	if c.fault == "" && (c.steps > maxSteps || c.nesting > maxNesting) {
		c.fault = "The schemas have too many combinations of types to compare them"
	}
	return c.fault == ""
}

// compare returns why the reader cannot read all values of the writer.
func (c *comparison) compare(reader, writer *Type, at *place) []finding {
	types := pair{reader, writer}
	if findings, ok := c.known[types]; ok || !c.countSteps(pairSteps) {
		return findings
	}
	// Types that contain themselves fit, unless something else in them does not.
	c.known[types] = nil
	c.nesting++
	findings := c.compareKinds(types, at)
	c.nesting--
	c.known[types] = findings
	return findings
}

func (c *comparison) compareKinds(p pair, at *place) []finding {
	switch {
	case p.writer.Kind == Union:
		return c.compareWriterUnion(p, at)
	case p.reader.Kind == Union:
		return c.compareReaderUnion(p, at)
	case p.reader.Kind != p.writer.Kind:
		if isPromoted(p.writer.Kind, p.reader.Kind) {
			return nil
		}
		return []finding{{problem: otherType, pair: p, at: at}}
	}
	switch p.reader.Kind {
	case Array:
		return c.compare(p.reader.Items[0], p.writer.Items[0], at.attribute("items"))
	case Map:
		return c.compare(p.reader.Items[0], p.writer.Items[0], at.attribute("values"))
	case Record, Enum, Fixed:
		return c.compareNamed(p, at)
	}
	return nil
}

// isPromoted reports whether a reader of one primitive type can read values of another.
func isPromoted(from, to Kind) bool {
	switch to {
	case Long:
		return from == Int
	case Float:
		return from == Int || from == Long
	case Double:
		return from == Int || from == Long || from == Float
	case Bytes:
		return from == String
	case String:
		return from == Bytes
	}
	return false
}

// compareWriterUnion compares the reader with each branch of the writer.
func (c *comparison) compareWriterUnion(p pair, at *place) []finding {
	var out []finding
	for i, branch := range p.writer.Items {
		findings := c.compare(p.reader, branch, &place{})
		if p.reader.Kind != Union {
			out = joinFindings(out, findings)
		} else if len(findings) > 0 {
			out = append(out, finding{problem: missingBranch, pair: pair{p.reader, branch}, at: at.element(i)})
		}
	}
	return out
}

// compareReaderUnion looks for a branch of the reader that can read the writer.
func (c *comparison) compareReaderUnion(p pair, at *place) []finding {
	for _, branch := range p.reader.Items {
		if !c.countSteps(1) {
			return nil
		}
		if len(p.reader.Items) > maxBranches && branch.Definition != nil && !branch.isNameOf(p.writer) {
			continue // comparing the fields too would only change the place that a reason names
		}
		if len(c.compare(branch, p.writer, &place{})) == 0 {
			return nil
		}
	}
	return []finding{{problem: missingBranch, pair: p, at: at}}
}

// isNameOf reports whether a named type of a reader has the name of a type of a writer, or an alias
// for it. The namespace does not matter.
func (t *Type) isNameOf(writer *Type) bool {
	return writer.Definition != nil && (t.Name.Short == writer.Name.Short || slices.Contains(t.aliases, writer.Name))
}

func (c *comparison) compareNamed(p pair, at *place) []finding {
	var out []finding
	if !p.reader.isNameOf(p.writer) {
		out = append(out, finding{problem: otherName, pair: p, at: at.attribute("name")})
	}
	switch p.reader.Kind {
	case Fixed:
		if p.reader.Size != p.writer.Size {
			out = append(out, finding{problem: otherSize, pair: p, at: at.attribute("size")})
		}
	case Enum:
		isComplete := p.reader.unknown != nil || !c.countSteps(len(p.reader.Symbols)+len(p.writer.Symbols)) ||
			len(findMissingSymbols(p)) == 0
		if !isComplete {
			out = append(out, finding{problem: missingSymbols, pair: p, at: at.attribute("symbols")})
		}
	case Record:
		fields := at.attribute("fields")
		for i := range p.reader.Fields {
			out = joinFindings(out, c.compareField(p, i, fields.element(i)))
		}
	}
	return out
}

// compareField compares a field of the reader with the field of the writer that has its name or one
// of its aliases.
func (c *comparison) compareField(p pair, position int, at *place) []finding {
	f := &p.reader.Fields[position]
	if !c.countSteps(1 + len(f.aliases)) {
		return nil
	}
	written := c.fieldsOf(p.writer)
	found := written[f.Name]
	for _, alias := range f.aliases {
		other := written[alias]
		if found == nil {
			found = other
		} else if other != nil {
			c.fault = "Unexpected exception during compatibility check: Reader record field " + f.describe(position) +
				" matches multiple fields in writer record schema " + p.writer.String()
			return nil
		}
	}
	switch {
	case found != nil:
		return c.compare(f.Type, found.Type, at.attribute("type"))
	case f.value != nil:
		return nil
	case f.Type.Kind == Enum && f.Type.unknown != nil:
		// Avro's library for Java takes the default of the enum for the default of the field, and
		// then compares the enum with the whole record.
		return c.compare(f.Type, p.writer, at.attribute("type"))
	}
	return []finding{{problem: missingDefault, pair: p, at: at, field: f.Name}}
}

// fieldsOf returns the fields of a record by name.
func (c *comparison) fieldsOf(record *Type) map[string]*Field {
	fields := c.fields[record]
	if fields == nil {
		fields = make(map[string]*Field, len(record.Fields))
		for i := range record.Fields {
			fields[record.Fields[i].Name] = &record.Fields[i]
		}
		c.fields[record] = fields
	}
	return fields
}

// findMissingSymbols returns the sorted symbols of a writer that the reader lacks.
func findMissingSymbols(p pair) []string {
	known := make(map[string]bool, len(p.reader.Symbols))
	for _, symbol := range p.reader.Symbols {
		known[symbol] = true
	}
	var out []string
	for _, symbol := range p.writer.Symbols {
		if !known[symbol] {
			out = append(out, symbol)
		}
	}
	slices.SortFunc(out, schema.CompareText)
	return out
}
