package protobuf

import (
	"slices"

	"weir/internal/java"
	"weir/registry/schema"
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
		c.compareOneofs(writer, reader)
		c.compareFields(writer, reader)
		c.compared[pair] = isDone
	}
	c.compareTypes(writer.messages, reader.messages)
}

func (c *comparison) compareOneofs(writer, reader *message) {
	outside := indexFields(writer.fields)
	inside := map[int32]bool{}
	written := map[string]*oneof{}
	for _, o := range writer.oneofs {
		written[o.name] = o
		for _, f := range o.fields {
			inside[f.number] = true
		}
	}
	read := map[string]*oneof{}
	for _, o := range reader.oneofs {
		read[o.name] = o
		moved, others := 0, 0
		for _, f := range o.fields {
			if outside[f.number] != nil {
				moved++
			} else if inside[f.number] {
				others++
			}
		}
		if moved > 1 {
			c.report(multipleFieldsMovedToOneof, o.name)
		} else if moved == 1 && others > 0 {
			c.report(fieldMovedToExistingOneof, o.name)
		}
	}
	for _, name := range joinKeys(listOneofs(writer), listOneofs(reader), java.HashCode) {
		w, r := written[name], read[name]
		if w == nil || r == nil {
			continue
		}
		c.path = append(c.path, name)
		c.compareOneofFields(w.fields, r.fields)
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

func (c *comparison) compareOneofFields(writers, readers []*field) {
	written := indexFields(writers)
	read := indexFields(readers)
	for _, number := range joinKeys(listNumbers(writers), listNumbers(readers), hashNumber) {
		w, r := written[number], read[number]
		switch {
		case w == nil:
		case r == nil:
			c.report(oneofFieldRemoved, formatNumber(number))
		default:
			c.compareField(w, r)
		}
	}
}

// compareFields compares the fields outside of oneofs. A field that has moved into a oneof of the
// reader counts as one of its fields there.
func (c *comparison) compareFields(writer, reader *message) {
	moved := map[int32]bool{}
	for _, o := range reader.oneofs {
		for _, f := range o.fields {
			moved[f.number] = true
		}
	}
	writers := slices.DeleteFunc(slices.Clone(writer.fields), func(f *field) bool { return moved[f.number] })
	written := indexFields(writers)
	read := indexFields(reader.fields)
	for _, number := range joinKeys(listNumbers(writers), listNumbers(reader.fields), hashNumber) {
		w, r := written[number], read[number]
		switch {
		case w != nil && r != nil:
			c.compareField(w, r)
		case r != nil && r.label == "required":
			c.report(requiredFieldAdded, formatNumber(number))
		case w != nil && w.label == "required":
			c.report(requiredFieldRemoved, formatNumber(number))
		}
	}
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
