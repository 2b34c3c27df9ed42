package schema

import "strings"

// Level says which versions of a schema must be able to read the records of which others.
type Level string

// The levels of compatibility.
const (
	None               Level = "NONE"
	Backward           Level = "BACKWARD"
	BackwardTransitive Level = "BACKWARD_TRANSITIVE"
	Forward            Level = "FORWARD"
	ForwardTransitive  Level = "FORWARD_TRANSITIVE"
	Full               Level = "FULL"
	FullTransitive     Level = "FULL_TRANSITIVE"
)

// ParseLevel returns the level with a name. Upper and lower case do not matter.
func ParseLevel(name string) (level Level, ok bool) {
	switch level = Level(strings.ToUpper(name)); level {
	case None, Backward, BackwardTransitive, Forward, ForwardTransitive, Full, FullTransitive:
		return level, true
	}
	return "", false
}

// Policy says which changes count as compatible. It only affects JSON Schemas.
type Policy string

// The policies. An empty one means Strict.
const (
	Strict  Policy = "STRICT"
	Lenient Policy = "LENIENT" // allows adding and removing optional properties in every content model
)

// Apply returns a schema whose comparisons follow the policy, whether it is their reader or their
// writer. A Schema supports Lenient by having the method Lenient() Schema.
func (p Policy) Apply(s Schema) Schema {
	if l, ok := s.(interface{ Lenient() Schema }); ok && p == Lenient {
		return l.Lenient()
	}
	return s
}

// readsOld reports whether consumers with the new schema must be able to read old records.
func (l Level) readsOld() bool {
	return strings.HasPrefix(string(l), string(Backward)) || strings.HasPrefix(string(l), string(Full))
}

// isReadByOld reports whether consumers with an old schema must be able to read new records.
func (l Level) isReadByOld() bool {
	return strings.HasPrefix(string(l), string(Forward)) || strings.HasPrefix(string(l), string(Full))
}

// isTransitive reports whether the new schema is compared with all earlier versions, and not only
// with the latest.
func (l Level) isTransitive() bool { return strings.HasSuffix(string(l), "_TRANSITIVE") }

// FindIncompatibilities compares a new schema with its earlier versions, the oldest first. It
// returns the position of the first version that does not fit, and why. The search begins with the
// latest version. If all versions fit, the position is -1.
func FindIncompatibilities(level Level, latest Schema, earlier []Schema) (position int, reasons []string) {
	for i := len(earlier) - 1; i >= 0; i-- {
		if level.isReadByOld() {
			reasons = earlier[i].ExplainUnreadable(latest, Names{Reader: "old", Writer: "new"})
		}
		if level.readsOld() {
			reasons = append(reasons, latest.ExplainUnreadable(earlier[i], Names{Reader: "new", Writer: "old"})...)
		}
		if len(reasons) > 0 {
			return i, reasons
		}
		if !level.isTransitive() {
			break
		}
	}
	return -1, nil
}
