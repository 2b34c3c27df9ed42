package mask

import (
	"bytes"
	"slices"
)

// shape is the structure of a JSON text: everything except its strings, numbers, booleans and
// nulls. Here, only these are called values.
//
// Most records of a topic have the same shape as the record before them. The filter then knows
// which values to mask, and need not read the names again. It only has to check the values, because
// the text between them is known to be valid.
type shape struct {
	paths *path // the first of the paths that the edits are for
	text  []byte
	seams [][]byte // the parts of text before, between and behind the values
	edits []edit
	ends  []int // see tracker.ends
	// Where the seams begin in the current text.
	places []int
	misses int // texts with another shape since the last one with this shape
}

// mayMatch reports whether to compare the next text with the shape. If few texts have the shape,
// most texts are masked without a comparison.
func (s *shape) mayMatch() bool {
	const patience = 16
	return len(s.seams) > 0 && (s.misses < patience || s.misses%patience == 0)
}

// isOutdated reports whether to learn the shape of the current text instead, which costs as much as
// masking it. A single text with another shape changes nothing.
func (s *shape) isOutdated() bool {
	isPowerOfTwo := s.misses&(s.misses-1) == 0
	return len(s.seams) == 0 || s.misses > 1 && isPowerOfTwo
}

// edit is a change of a text: an action for a value, or the removal of what is between two
// positions.
type edit struct {
	action     *action // nil: removal
	start, end int     // positions in the text in which the edit was found
	from, to   spot    // the same positions in any text with the shape
}

// spot is a position in a text, as the distance from the beginning of a seam.
type spot struct{ seam, offset int }

// position returns where a spot is in the current text.
func (s *shape) position(p spot) int { return s.places[p.seam] + p.offset }

// matches reports whether a text has the shape. It notes where the seams are.
func (s *shape) matches(text []byte) bool {
	at := 0
	for i, seam := range s.seams {
		if i > 0 {
			if at >= len(text) {
				return false
			}
			switch c := text[at]; {
			case c == '"':
				at, _ = scanText(text, at)
			case isStructure(c): // includes white space, after which scanValue would skip a whole object
				return false
			default:
				at = scanValue(text, at, 0)
			}
			if at < 0 {
				return false
			}
		}
		if !bytes.HasPrefix(text[at:], seam) {
			return false
		}
		s.places[i] = at
		at += len(seam)
	}
	return at == len(text)
}

// learn takes over the shape of a valid text, with the edits that were found in it.
func (s *shape) learn(text []byte, edits []edit) {
	s.text = append(s.text[:0], text...)
	s.seams = s.seams[:0]
	s.places = s.places[:0]
	start := 0 // of the current seam
	for at := 0; at < len(text); {
		c := text[at]
		if isStructure(c) {
			at++
			continue
		}
		end := scanValue(text, at, 0)
		if c == '"' && isName(text, end) {
			at = end
			continue
		}
		s.addSeam(start, at)
		start = end
		at = end
	}
	s.addSeam(start, len(text))
	s.edits = append(s.edits[:0], edits...)
	for i := range s.edits {
		e := &s.edits[i]
		e.from = s.find(e.start)
		e.to = s.find(e.end)
	}
}

func (s *shape) addSeam(start, end int) {
	s.seams = append(s.seams, s.text[start:end])
	s.places = append(s.places, start)
}

// find returns the spot of a position in the text that was learned. The position is not inside a
// value.
func (s *shape) find(at int) spot {
	i, isBegin := slices.BinarySearch(s.places, at)
	if !isBegin {
		i--
	}
	return spot{i, at - s.places[i]}
}

// isStructure reports whether a byte outside of texts belongs to no value.
func isStructure(c byte) bool {
	switch c {
	case '{', '}', '[', ']', ',', ':', ' ', '\n', '\r', '\t':
		return true
	}
	return false
}

// isName reports whether the text that ends at a position is the name of a field.
func isName(in []byte, end int) bool {
	end = scanSpace(in, end)
	return end < len(in) && in[end] == ':'
}

// shapeFor returns the shape of texts for which these paths are used. A key and a value can have
// different paths.
func (m *editor) shapeFor(paths []path) *shape {
	for i := range m.shapes {
		if m.shapes[i].paths == &paths[0] {
			return &m.shapes[i]
		}
	}
	m.oldest = (m.oldest + 1) % len(m.shapes)
	s := &m.shapes[m.oldest]
	s.paths = &paths[0]
	s.seams = s.seams[:0]
	s.misses = 0
	return s
}

// maskShaped masks a text that has a known shape. Otherwise it does nothing and returns false.
func (m *editor) maskShaped(s *shape, paths []path) bool {
	if !s.mayMatch() || !s.matches(m.in) {
		s.misses++
		return false
	}
	s.misses = 0
	for i, n := range s.ends {
		paths[i].matches += n
	}
	for i := range s.edits {
		e := &s.edits[i]
		if e.action == nil {
			m.cut(s.position(e.from), s.position(e.to))
		} else {
			m.replaceValue(s.position(e.from), s.position(e.to), e.action)
		}
	}
	return true
}
