package remote

import "weir/internal/text/lazyregexp"

// Problem is one reason why a schema is incompatible.
type Problem struct{ Type, Description, Details string }

// problemText is how Confluent's registry and Weir's write a Problem. Each format has quotes of its own.
var problemText = lazyregexp.New(`(?s)\{errorType: ?.(\w+)., description: ?.(.*?)(?:', additionalInfo: ?'(.*?))?['"]\}`)

// ParseProblems returns the problems in a result of Explain, or in the message of a rejected registration.
func ParseProblems(text string) (all []Problem) {
	for _, found := range problemText().FindAllStringSubmatch(text, -1) {
		all = append(all, Problem{found[1], found[2], found[3]})
	}
	return all
}
