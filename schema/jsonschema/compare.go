package jsonschema

import (
	"math/big"
	"regexp"
	"slices"
	"strconv"

	"weir/schema"
)

// The limits of a comparison. Small schemas that refer to their own parts in many ways can have
// more pairs of parts than a program can compare.
const (
	maxRepeats = 100_000 // steps of a comparison that repeats pairs
	maxSteps   = 2_000_000
	maxNesting = 10_000 // schemas inside each other
)

// ExplainUnreadable implements schema.Schema. The reasons and their order are those of Confluent's
// registry, which compares two parts of the schemas again wherever it meets them. If that takes too
// long, a second comparison looks at each pair of parts only once.
func (s *Schema) ExplainUnreadable(writer schema.Schema, names schema.Names) []string {
	var c *comparison
	for _, limit := range []int{maxRepeats, maxSteps} {
		c = &comparison{
			limit:       limit,
			explanation: explanation{names: names, isLenient: s.isLenient || writer.(*Schema).isLenient},
			open:        map[part]bool{},
			patterns:    map[string]*regexp.Regexp{},
			identities:  newIdentities(),
		}
		if limit == maxSteps {
			c.known = map[pair]bool{}
		}
		c.compare(part{node: writer.(*Schema).root}, s.root, &place{})
		if !c.isTooLong {
			return c.reasons
		}
	}
	return []string{"The schemas have too many combinations of types to compare them"}
}

// comparison compares what a writer can write with what a reader can read.
type comparison struct {
	explanation
	open     map[part]bool // the parts of the writer around the current one
	known    map[pair]bool // the results for pairs, if each is compared only once
	patterns map[string]*regexp.Regexp
	*identities
	steps     int
	limit     int // of steps
	nesting   int
	isTooLong bool
}

// part is a part of the writer's schema. Confluent's registry makes a copy for each reference, so
// the same node after another reference is another part.
type part struct {
	*node
	reference *node // the target of the last reference on the way, or nil
}

type pair struct{ writer, reader *node }

// countSteps adds to the steps, and reports whether the comparison goes on.
func (c *comparison) countSteps(n int) bool {
	c.steps += n
	c.isTooLong = c.isTooLong || c.steps > c.limit || c.nesting > maxNesting
	return !c.isTooLong
}

// fits compares two parts without a word about the reasons.
func (c *comparison) fits(writer part, reader *node) bool {
	c.silent++
	fits := c.compare(writer, reader, nil)
	c.silent--
	return fits
}

// compare reports whether the reader allows all that the writer does. It adds the reasons why not.
func (c *comparison) compare(writer part, reader *node, at *place) bool {
	// Confluent's registry follows one reference only. It takes all references behind it for the
	// same.
	if writer.kind == reference {
		writer = part{writer.target, writer.target}
	}
	if reader.kind == reference {
		reader = reader.target
	}
	if !c.countSteps(1) {
		return true
	}
	c.nesting++
	defer func() { c.nesting-- }()
	if c.known == nil {
		return c.compareKinds(writer, reader, at)
	}
	both := pair{writer.node, reader}
	fits, isKnown := c.known[both]
	if !isKnown {
		// A part that contains itself fits, unless something else in it does not.
		c.known[both] = true
		fits = c.compareKinds(writer, reader, at)
		c.known[both] = fits
	}
	return fits
}

func (c *comparison) compareKinds(writer part, reader *node, at *place) bool {
	isCombined := writer.kind == combination
	isNewCombined := reader.kind == combination
	switch {
	case reader.kind == anything || writer.kind == nothing,
		isCombined && !isNewCombined && c.hasFittingPart(writer, reader),
		!isCombined && isNewCombined && c.fitsPart(writer, reader):
		return true
	case writer.kind != reader.kind:
		return writer.isBytes() && reader.isBytes() || c.report("TYPE_CHANGED", typeDiffers, at)
	}
	if c.open[writer] {
		return true
	}
	c.open[writer] = true
	defer delete(c.open, writer)
	switch reader.kind {
	case combination:
		return c.compareCombinations(writer, reader, at)
	case text:
		fits := c.compareLimits(writer.node, reader, at)
		return c.comparePatterns(writer.pattern, reader.pattern, at.join("pattern")) && fits
	case number:
		return c.compareNumbers(writer.node, reader, at)
	case object:
		fits := c.compareObjects(writer, reader.content, at)
		return c.compareLimits(writer.node, reader, at) && fits
	case list:
		return c.compareLists(writer, reader, at)
	case enum:
		return c.compareValues(writer.values, reader.values, at.join("enum"))
	case constant:
		return c.compareValues(writer.values, reader.values, at.join("const"))
	case negation:
		// The writer must refuse all that the reader refuses.
		if !c.fits(part{node: reader.parts[0]}, writer.parts[0]) {
			return c.report("NOT_TYPE_EXTENDED", hasMore, at.join("not"))
		}
	}
	return true
}

// compareLimits compares the largest and the smallest values that two nodes of a kind allow.
func (c *comparison) compareLimits(writer, reader *node, at *place) bool {
	return c.compareBounds(limitWords[reader.kind], writer.limits[:], reader.limits[:], at)
}

// compareBounds compares the values of keywords that are alternately a maximum and a minimum.
func (c *comparison) compareBounds(words []string, writer, reader []*float64, at *place) bool {
	fits := true
	for i, word := range words {
		old := writer[i]
		limit := reader[i]
		isMaximum := i%2 == 0
		switch {
		case limit == nil:
		case old == nil:
			fits = c.report(nameProblem(word, "_ADDED"), isNew, at.join(word))
		case isMaximum && *limit < *old:
			fits = c.report(nameProblem(word, "_DECREASED"), isLess, at.join(word))
		case !isMaximum && *limit > *old:
			fits = c.report(nameProblem(word, "_INCREASED"), isMore, at.join(word))
		}
	}
	return fits
}

func (c *comparison) comparePatterns(writer, reader *string, at *place) bool {
	switch {
	case reader == nil:
		return true
	case writer == nil:
		return c.report("PATTERN_ADDED", isNew, at)
	case *writer != *reader:
		return c.report("PATTERN_CHANGED", valueDiffers, at)
	}
	return true
}

func (c *comparison) compareNumbers(writer, reader *node, at *place) bool {
	fits := c.compareLimits(writer, reader, at)
	if reader.multipleOf != nil {
		fits = c.compareFactors(writer.multipleOf, reader.multipleOf, at.join("multipleOf")) && fits
	}
	if reader.isInteger && !writer.isInteger {
		return c.report("TYPE_NARROWED", typeDiffers, at)
	}
	return fits
}

// compareFactors compares the values of multipleOf.
func (c *comparison) compareFactors(writer, reader *value, at *place) bool {
	if writer == nil {
		return c.report("MULTIPLE_OF_ADDED", isNew, at)
	}
	switch {
	case writer.text == reader.text || isMultiple(writer, reader):
		return true
	case isMultiple(reader, writer):
		return c.report("MULTIPLE_OF_EXPANDED", isMore, at)
	}
	return c.report("MULTIPLE_OF_CHANGED", valueDiffers, at)
}

// isMultiple reports whether a number is a multiple of another, in decimal arithmetic.
func isMultiple(of, factor *value) bool {
	a, b := readFraction(of), readFraction(factor)
	return a != nil && b != nil && b.Sign() != 0 && a.Quo(a, b).IsInt()
}

// readFraction returns a number with the precision of a float64, which bounds the cost of
// arithmetic. It returns nil if the number is too large.
func readFraction(v *value) *big.Rat {
	size, _ := strconv.ParseFloat(v.text, 64)
	fraction, _ := new(big.Rat).SetString(strconv.FormatFloat(size, 'g', -1, 64))
	return fraction
}

// compareValues compares the values of enum or const.
func (c *comparison) compareValues(writer, reader []string, at *place) bool {
	if !c.countSteps(len(writer) + len(reader)) {
		return true
	}
	switch {
	case containsAll(reader, writer):
		return true
	case containsAll(writer, reader):
		return c.report("ENUM_ARRAY_NARROWED", hasFewer, at)
	}
	return c.report("ENUM_ARRAY_CHANGED", typeDiffers, at)
}

// containsAll reports whether all elements of a list are also in another.
func containsAll(list, elements []string) bool {
	known := make(map[string]bool, len(list))
	for _, element := range list {
		known[element] = true
	}
	return !slices.ContainsFunc(elements, func(element string) bool { return !known[element] })
}
