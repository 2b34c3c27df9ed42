package jsonschema

import (
	"regexp"
	"strconv"
)

// compareObjects compares the properties of objects and what belongs to them.
func (c *comparison) compareObjects(writer part, reader *content, at *place) bool {
	fits := true
	properties := joinNames(&writer.properties, &reader.properties)
	if !c.countSteps(len(properties)) {
		return true
	}
	for _, name := range writer.properties.sorted {
		now := reader.properties.byName[name]
		if now != nil && !now.hasDefault && reader.required[name] && !writer.required[name] {
			fits = c.report("REQUIRED_ATTRIBUTE_ADDED", isNew, at.join("required").join(name))
		}
	}
	for _, name := range properties {
		fits = c.compareProperty(writer, reader, name, at.join("properties").join(name)) && fits
	}
	needed := at.join("dependencies")
	for _, name := range joinNames(&writer.neededNames, &reader.neededNames) {
		fits = c.compareNeededNames(writer, reader, name, needed.join(name)) && fits
	}
	for _, name := range joinNames(&writer.neededSchemas, &reader.neededSchemas) {
		old := writer.neededSchemas.byName[name]
		now := reader.neededSchemas.byName[name]
		switch {
		case now == nil:
		case old == nil:
			fits = c.report("DEPENDENCY_SCHEMA_ADDED", isNew, needed.join(name))
		default:
			fits = c.compare(part{old, writer.reference}, now, needed.join(name)) && fits
		}
	}
	fits = c.compareAdditional(writer, reader, "additionalProperties", at) && fits
	return c.compareUnevaluated(writer, reader, "unevaluatedProperties", at) && fits
}

func (c *comparison) compareNeededNames(writer part, reader *content, name string, at *place) bool {
	old, wasThere := writer.neededNames.byName[name]
	now, isThere := reader.neededNames.byName[name]
	switch {
	case !isThere:
		return true
	case !wasThere:
		return c.report("DEPENDENCY_ARRAY_ADDED", isNew, at)
	case containsAll(old, now):
		return true
	case containsAll(now, old):
		return c.report("DEPENDENCY_ARRAY_EXTENDED", hasMore, at)
	}
	return c.report("DEPENDENCY_ARRAY_CHANGED", valueDiffers, at)
}

// compareProperty compares a property that at least one of the objects has.
func (c *comparison) compareProperty(writer part, reader *content, name string, at *place) bool {
	old := writer.properties.byName[name]
	now := reader.properties.byName[name]
	if old != nil && now != nil {
		return c.compare(part{old, writer.reference}, now, at)
	}
	if old == nil {
		what := "PROPERTY"
		switch {
		case !writer.isOpen():
		case !reader.required[name]:
			what = "OPTIONAL_PROPERTY"
		case now.hasDefault:
			what = "REQUIRED_PROPERTY_WITH_DEFAULT"
		default:
			what = "REQUIRED_PROPERTY"
		}
		fits := c.compareAddition(writer, c.coverName(writer.content, name), now, what, at)
		if !writer.isOpen() && reader.required[name] && !now.hasDefault {
			return c.report("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", requiredInUnopen, at)
		}
		return fits
	}
	return c.compareRemoval(part{old, writer.reference}, reader, c.coverName(reader, name), "PROPERTY", at)
}

// compareAddition compares a property or item that only the reader has. cover is the schema that
// the writer has for it, or nil.
func (c *comparison) compareAddition(writer part, cover, now *node, what string, at *place) bool {
	if writer.isOpen() {
		if now.kind == anything {
			return true
		}
		return c.report(what+"_ADDED_TO_OPEN_CONTENT_MODEL", addedToOpen, at)
	}
	if cover == nil || c.compare(part{cover, writer.reference}, now, at) {
		return true
	}
	c.report(what+"_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", addedUncovered, at)
	return false // under every policy, because the two schemas differ
}

// compareRemoval compares a property or item that only the writer has. cover is the schema that the
// reader has for it, or nil.
func (c *comparison) compareRemoval(old part, reader *content, cover *node, what string, at *place) bool {
	switch {
	case reader.isOpen() || old.kind == nothing:
		return true
	case cover == nil:
		return c.report(what+"_REMOVED_FROM_CLOSED_CONTENT_MODEL", removedFromClosed, at)
	case c.compare(old, cover, at):
		return true
	}
	c.report(what+"_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", removedUncovered, at)
	return false // as in compareAddition
}

// coverName returns the schema that an object has for a property that it does not name: that of the
// patterns for the name, or else that of additional properties. It returns nil if there is none.
func (c *comparison) coverName(object *content, name string) *node {
	var covers []*node
	for _, pattern := range object.patterns.names {
		if c.countSteps(1) && c.matches(pattern, name) {
			covers = append(covers, object.patterns.byName[pattern])
		}
	}
	switch len(covers) {
	case 0:
		return object.coverRest()
	case 1:
		return covers[0]
	}
	return &node{kind: combination, word: "allOf", parts: covers}
}

// matches reports whether a name contains a match for a pattern. Patterns that only a search with
// backtracking can find match nothing, because such a search can take exponential time.
func (c *comparison) matches(pattern, name string) bool {
	compiled, known := c.patterns[pattern]
	if !known {
		compiled, _ = regexp.Compile(translateCodes(pattern))
		c.patterns[pattern] = compiled
	}
	return compiled != nil && compiled.MatchString(name)
}

// compareAdditional compares what objects or lists may contain besides their own parts.
func (c *comparison) compareAdditional(writer part, reader *content, word string, at *place) bool {
	at = at.join(word)
	switch {
	case writer.isClosed:
		return true
	case reader.isClosed:
		return c.report(nameProblem(word, "_REMOVED"), isNew, at)
	case reader.additional == nil:
		return true
	case writer.additional == nil:
		return c.report(nameProblem(word, "_NARROWED"), hasFewer, at)
	}
	return c.compare(part{writer.additional, writer.reference}, reader.additional, at)
}

// compareUnevaluated compares unevaluatedProperties or unevaluatedItems. Like Confluent's registry,
// it rejects a new keyword even if it allows everything.
func (c *comparison) compareUnevaluated(writer part, reader *content, word string, at *place) bool {
	old, now := writer.unevaluated, reader.unevaluated
	switch {
	case now == nil || old != nil && old.kind == nothing:
		return true
	case now.kind == nothing:
		return c.report(nameProblem(word, "_REMOVED"), isNew, at.join(word))
	case old == nil || old.kind == anything && now.kind != anything:
		return c.report(nameProblem(word, "_NARROWED"), hasFewer, at.join(word))
	}
	return c.compare(part{old, writer.reference}, now, at.join(word))
}

// compareLists compares the elements of lists and what else lists have.
func (c *comparison) compareLists(writer part, reader *node, at *place) bool {
	fits := true
	items := at.join("items")
	switch {
	case reader.items == nil:
	case writer.items == nil:
		fits = c.report("SCHEMA_ADDED", unexplained, items)
	default:
		fits = c.compare(part{writer.items, writer.reference}, reader.items, items)
	}
	for i := range max(len(writer.tuple), len(reader.tuple)) {
		item := items.join(strconv.Itoa(i))
		switch {
		case i >= len(writer.tuple):
			fits = c.compareAddition(writer, writer.coverRest(), reader.tuple[i], "ITEM", item) && fits
		case i >= len(reader.tuple):
			old := part{writer.tuple[i], writer.reference}
			fits = c.compareRemoval(old, reader.content, reader.coverRest(), "ITEM", item) && fits
		default:
			fits = c.compare(part{writer.tuple[i], writer.reference}, reader.tuple[i], item) && fits
		}
	}
	fits = c.compareAdditional(writer, reader.content, "additionalItems", at) && fits
	fits = c.compareUnevaluated(writer, reader.content, "unevaluatedItems", at) && fits
	fits = c.compareLimits(writer.node, reader, at) && fits
	if reader.isUnique && !writer.isUnique {
		fits = c.report("UNIQUE_ITEMS_ADDED", isNew, at.join("uniqueItems"))
	}
	return c.compareBounds(containsWords, writer.contained[:], reader.contained[:], at) && fits
}
