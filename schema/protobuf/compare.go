package protobuf

import (
	"slices"

	"weir/internal/text/java"
	"weir/schema"
)

// ExplainUnreadable implements schema.Schema.
func (s *Schema) ExplainUnreadable(writer schema.Schema, names schema.Names) []string {
	other, ok := writer.(*Schema)
	if !ok {
		return []string{"The schemas have different formats"}
	}
	c := &comparison{names: names, compared: map[[2]*message]comparisonState{}}
	c.compareFiles(other.file, s.file)
	return c.reasons
}

// comparison collects why a reader cannot read all records of a writer.
type comparison struct {
	names   schema.Names
	path    []string
	reasons []string
	size    int // bytes of reasons
	found   int // the number of problems, also of those without a reason

	compared map[[2]*message]comparisonState
	steps    int // the number of messages and fields that were compared
}

type comparisonState int

const (
	isUnderWay comparisonState = iota + 1
	isDone
)

// maxSteps limits the work for schemas whose messages refer to each other in very many ways. A
// message is compared again wherever a field refers to it. After maxSteps messages and fields, the
// comparison skips a message that it has compared before.
const maxSteps = 100_000

func (c *comparison) compareFiles(writer, reader *file) {
	if writer.packageName != reader.packageName {
		c.report(packageChanged)
	}
	c.compareTypes(writer.messages, reader.messages)
}

// compareTypes compares the messages of a file or inside a message.
func (c *comparison) compareTypes(writers, readers []*message) {
	written := indexMessages(writers)
	read := indexMessages(readers)
	for _, name := range joinKeys(listNames(writers), listNames(readers), java.HashCode) {
		w, r := written[name], read[name]
		switch {
		case w == nil:
		case r == nil:
			c.report(messageRemoved, name)
		default:
			c.path = append(c.path, name)
			c.compareMessages(w, r)
			c.path = c.path[:len(c.path)-1]
		}
	}
}

func indexMessages(messages []*message) map[string]*message {
	byName := make(map[string]*message, len(messages))
	for _, m := range messages {
		if !m.isMapEntry() {
			byName[m.name] = m
		}
	}
	return byName
}

func listNames(messages []*message) []string {
	names := make([]string, 0, len(messages))
	for _, m := range messages {
		if !m.isMapEntry() {
			names = append(names, m.name)
		}
	}
	return names
}

// compareMessages compares two messages. If that is under way already, because a message contains
// itself, only the types inside them are compared.
func (c *comparison) compareMessages(writer, reader *message) {
	pair := [2]*message{writer, reader}
	state := c.compared[pair]
	if state != 0 && c.steps > maxSteps {
		return
	}
	c.steps += len(writer.fields) + len(reader.fields) + 1
	if state != isUnderWay {
		c.compared[pair] = isUnderWay
		written, read := indexAllFields(writer), indexAllFields(reader)
		c.compareOneofs(writer, reader, written, read)
		c.compareFields(writer, reader, written, read)
		c.compared[pair] = isDone
	}
	c.compareTypes(writer.messages, reader.messages)
}

// compareOneofs compares the fields in the reader's oneofs with the writer's fields of the same numbers,
// wherever those are, because records contain neither the names nor the members of oneofs.
func (c *comparison) compareOneofs(writer, reader *message, written, read map[int32]*field) {
	writers, readers := map[string][]*field{}, map[string][]*field{}
	origins := map[int32]*oneof{}
	for _, o := range writer.oneofs {
		writers[o.name] = o.fields
		for _, f := range o.fields {
			origins[f.number] = o
		}
	}
	for _, o := range reader.oneofs {
		readers[o.name] = o.fields
		moved, merged := 0, map[*oneof]bool{}
		for _, f := range o.fields {
			if origin := origins[f.number]; origin != nil {
				merged[origin] = true
			} else if written[f.number] != nil {
				moved++
			}
		}
		if moved > 1 {
			c.report(multipleFieldsMovedToOneof, o.name)
		} else if moved+len(merged) > 1 {
			c.report(fieldMovedToExistingOneof, o.name)
		}
	}
	for _, name := range joinKeys(listOneofs(writer), listOneofs(reader), java.HashCode) {
		members, remains := readers[name]
		// Removing a oneof with all its fields is compatible.
		remains = remains || slices.ContainsFunc(writers[name], func(f *field) bool { return read[f.number] != nil })
		own := indexFields(members)
		c.path = append(c.path, name)
		for _, number := range joinKeys(listNumbers(writers[name]), listNumbers(members), hashNumber) {
			if w, r := written[number], own[number]; w != nil && r != nil {
				c.compareField(w, r)
			} else if remains && read[number] == nil {
				c.report(oneofFieldRemoved, formatNumber(number))
			}
		}
		c.path = c.path[:len(c.path)-1]
	}
}

func listOneofs(m *message) []string {
	names := make([]string, len(m.oneofs))
	for i, o := range m.oneofs {
		names[i] = o.name
	}
	return names
}

// compareFields compares the reader's fields outside of oneofs, and reports missing required fields.
func (c *comparison) compareFields(writer, reader *message, written, read map[int32]*field) {
	writers, readers := indexFields(writer.fields), indexFields(reader.fields)
	for _, number := range joinKeys(listNumbers(writer.fields), listNumbers(reader.fields), hashNumber) {
		w, r := written[number], readers[number]
		switch {
		case r != nil && r.label == "required" && writers[number] == nil: // a field of a oneof can be absent too
			c.report(requiredFieldAdded, formatNumber(number))
		case w != nil && r != nil:
			c.compareField(w, r)
		case read[number] == nil && w.label == "required":
			c.report(requiredFieldRemoved, formatNumber(number))
		}
	}
}

// indexAllFields returns the fields of a message by number, including those of its oneofs.
func indexAllFields(m *message) map[int32]*field {
	byNumber := indexFields(m.fields)
	for _, o := range m.oneofs {
		for _, f := range o.fields {
			byNumber[f.number] = f
		}
	}
	return byNumber
}

func indexFields(fields []*field) map[int32]*field {
	byNumber := make(map[int32]*field, len(fields))
	for _, f := range fields {
		byNumber[f.number] = f
	}
	return byNumber
}

func listNumbers(fields []*field) []int32 {
	numbers := make([]int32, len(fields))
	for i, f := range fields {
		numbers[i] = f.number
	}
	return numbers
}

// compareField compares two fields with the same number.
func (c *comparison) compareField(writer, reader *field) {
	writerKey, writerValue := writer.entryTypes()
	readerKey, readerValue := reader.entryTypes()
	if (writerKey.text == "") != (readerKey.text == "") {
		c.reportKind(writer.number)
		return
	}
	if writerKey.text != "" {
		c.compareKinds(writerKey, readerKey, writer.number)
		c.compareKinds(writerValue, readerValue, writer.number)
		return
	}
	fits := c.compareKinds(writer.kind, reader.kind, writer.number)
	kind := encodingOf(writer.kind)
	isNumeric := kind != textEncoding && kind != messageEncoding
	if fits && isNumeric && writer.label != reader.label && writer.label != "" && reader.label != "" {
		c.report(fieldNumericLabelChanged, formatNumber(writer.number))
	}
}

// compareKinds compares the types of a field's values. It reports whether they fit.
func (c *comparison) compareKinds(writer, reader typeName, number int32) bool {
	writerEncoding, readerEncoding := encodingOf(writer), encodingOf(reader)
	if (writerEncoding == messageEncoding) != (readerEncoding == messageEncoding) {
		c.reportKind(number)
		return false
	}
	if writerEncoding != messageEncoding {
		if writerEncoding != readerEncoding {
			c.report(fieldScalarKindChanged, formatNumber(number))
			return false
		}
		return true
	}
	if !c.areSameMessages(writer.definition, reader.definition) {
		c.report(fieldNamedTypeChanged, formatNumber(number))
		return false
	}
	return true
}

func (c *comparison) reportKind(number int32) {
	c.report(fieldKindChanged, formatNumber(number))
}

// areSameMessages reports whether two types have the same name and fit. The names of packages do
// not matter. Types of the two files themselves are compared elsewhere.
func (c *comparison) areSameMessages(writer, reader *scope) bool {
	if writer == nil || reader == nil {
		return true // an import has lost the definition
	}
	names := writer.names(true)
	if !slices.Equal(names, reader.names(true)) {
		return false
	}
	if !writer.isImported && !reader.isImported {
		return true
	}
	found, path := c.found, c.path
	c.path = names
	c.compareMessages(writer.message, reader.message)
	c.path = path
	return c.found == found
}
