package jsonschema

import "slices"

// hasFittingPart reports whether a reader without a combination allows all that a combination of
// the writer does. Confluent's registry finds this for allOf, and for combinations of one part.
func (c *comparison) hasFittingPart(writer part, reader *node) bool {
	if writer.word != "allOf" && len(writer.parts) != 1 {
		return false
	}
	for _, inner := range writer.parts {
		if c.fits(part{inner, writer.reference}, reader) {
			return true
		}
	}
	return false
}

// fitsPart reports whether a combination of the reader allows all that a writer without a
// combination does. Confluent's registry finds this for anyOf and oneOf, and for combinations of
// one part.
func (c *comparison) fitsPart(writer part, reader *node) bool {
	if reader.word == "allOf" && len(reader.parts) != 1 {
		return false
	}
	for _, inner := range reader.parts {
		if c.fits(writer, inner) {
			return true
		}
	}
	return false
}

// compareCombinations compares the parts of two combinations, in any order.
func (c *comparison) compareCombinations(writer part, reader *node, at *place) bool {
	old := c.distinguish(writer.parts)
	now := c.distinguish(reader.parts)
	if !isWidened(writer.word, reader.word, len(writer.parts) == 1, len(reader.parts) == 1) {
		return c.report("COMBINED_TYPE_CHANGED", typeDiffers, at)
	}
	fits := true
	isProduct := reader.word == "allOf"
	switch {
	case isProduct != (writer.word == "allOf"):
	case isProduct && len(now) > len(old):
		fits = c.report("PRODUCT_TYPE_EXTENDED", hasMore, at)
	case !isProduct && len(now) < len(old):
		fits = c.report("SUM_TYPE_NARROWED", hasFewer, at)
	}
	m := &matching{comparison: c, reference: writer.reference, writer: old, reader: now}
	if !m.matchAll() {
		return c.report("COMBINED_TYPE_SUBSCHEMAS_CHANGED", typeDiffers, at)
	}
	return fits
}

// isWidened reports whether the keyword of the reader allows at least as much as the writer's. For
// a single part, all keywords mean the same.
func isWidened(writer, reader string, isOldSingle, isNewSingle bool) bool {
	switch {
	case writer == reader || reader == "anyOf":
		return true
	case isOldSingle:
		return isNewSingle || reader == "oneOf"
	}
	return isNewSingle && writer == "allOf"
}

// matching gives as many parts of the writer as possible a part of the reader of their own.
type matching struct {
	*comparison
	reference *node // of the writer's parts
	writer    []*node
	reader    []*node
	taken     []int // the part of the writer for each part of the reader, or -1
	tried     []int // the last part of the writer for which each part of the reader was tried
}

// matchAll reports whether each part of the shorter list fits another part of the longer one.
func (m *matching) matchAll() bool {
	m.taken = slices.Repeat([]int{-1}, len(m.reader))
	m.tried = slices.Clone(m.taken)
	missing := min(len(m.writer), len(m.reader))
	for i := range m.writer {
		if missing == 0 {
			break
		}
		if m.place(i, i) {
			missing--
		}
	}
	return missing == 0
}

// place finds a part of the reader for a part of the writer, and moves others if that helps. first
// is the part for which the search began.
func (m *matching) place(i, first int) bool {
	for offset := range m.reader {
		// Most parts are still at their old position.
		j := (i + offset) % len(m.reader)
		if m.tried[j] == first || !m.countSteps(1) || !m.fits(part{m.writer[i], m.reference}, m.reader[j]) {
			continue
		}
		m.tried[j] = first
		if m.taken[j] < 0 || m.place(m.taken[j], first) {
			m.taken[j] = i
			return true
		}
	}
	return false
}
