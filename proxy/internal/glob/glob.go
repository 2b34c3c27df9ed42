package glob

import (
	"path"
	"slices"
	"strings"
)

// Behind returns what patterns stand for in a filter that sees only names with a tenant's prefix. It
// omits those that cannot match such a name. A rule that restricts also matches unprefixed names.
func Behind(prefix string, restricts bool, patterns ...string) (all []string) {
	for _, p := range patterns {
		isPrefixed := strings.HasPrefix(p, prefix)
		if i := strings.IndexAny(p, `*?[\`); isPrefixed || i >= 0 && strings.HasPrefix(prefix, p[:i]) {
			all = append(all, p)
		}
		if restricts && !isPrefixed {
			all = append(all, prefix+p)
		}
	}
	return all
}

// Covers reports whether outer provably matches every name that inner matches.
func Covers(outer, inner []string) bool {
	for _, in := range inner {
		if !slices.ContainsFunc(outer, func(out string) bool { return covers(out, in) }) {
			return false
		}
	}
	return true
}

func covers(outer, inner string) bool {
	// A wildcard of inner can be treated as a character if only a * of outer can match it.
	isComparable := !strings.ContainsAny(inner, `*?[\`) || !strings.ContainsAny(outer+inner, `?[\`)
	matches, err := path.Match(outer, inner)
	return outer == "*" || outer == inner || err == nil && matches && isComparable
}

// MayOverlap reports whether a name may match a pattern of each list. Of two patterns with wildcards, it compares
// only the text before the first wildcard and after the last one.
func MayOverlap(some, others []string) bool {
	return slices.ContainsFunc(some, func(a string) bool {
		return slices.ContainsFunc(others, func(b string) bool { return mayOverlap(a, b) })
	})
}

func mayOverlap(a, b string) bool {
	const special = `*?[]\`
	switch {
	case !strings.ContainsAny(a, special):
		return covers(b, a)
	case !strings.ContainsAny(b, special):
		return covers(a, b)
	}
	headA, headB := a[:strings.IndexAny(a, special)], b[:strings.IndexAny(b, special)]
	tailA, tailB := a[strings.LastIndexAny(a, special)+1:], b[strings.LastIndexAny(b, special)+1:]
	return (strings.HasPrefix(headA, headB) || strings.HasPrefix(headB, headA)) &&
		(strings.HasSuffix(tailA, tailB) || strings.HasSuffix(tailB, tailA))
}
