package state

import "strings"

// A context is a space of its own for ids and subjects. A subject in a context has a name such as
// ":.staging:orders-value", where ".staging" is the context. The default context is ".".
const defaultContext = "."

// allContexts is the prefix of a context that has no subjects. Its settings are those of all
// contexts that have none of their own.
const allContexts = ":.__GLOBAL:"

// splitSubject returns the context of a subject, and the name of the subject in that context.
func splitSubject(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return defaultContext, subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	return context, name
}

// QualifySubject returns the full name of a subject in a context. A context may lack its dot, or
// have the colons of its prefix.
func QualifySubject(context, name string) string {
	context = strings.TrimSuffix(strings.TrimPrefix(context, ":"), ":")
	if !strings.HasPrefix(context, ".") {
		context = "." + context
	}
	if context == defaultContext {
		return name
	}
	return ":" + context + ":" + name
}

// CleanSubject removes the name of the default context from a subject.
func CleanSubject(subject string) string {
	return QualifySubject(splitSubject(subject))
}

// ContextOf returns the context of a subject.
func ContextOf(subject string) string {
	context, _ := splitSubject(subject)
	return context
}

// NameInContext returns the name of a subject without its context.
func NameInContext(subject string) string {
	_, name := splitSubject(subject)
	return name
}

// QualifyLike returns the full name of a subject that a schema in another subject refers to.
// Without a context, both are in the same one.
func QualifyLike(subject, other string) string {
	if strings.HasPrefix(subject, ":.") {
		return CleanSubject(subject)
	}
	context, _ := splitSubject(other)
	return QualifySubject(context, subject)
}

// contextPrefix returns what error messages and settings call a context: nothing for the default
// context.
func contextPrefix(subject string) string {
	context, _ := splitSubject(subject)
	return QualifySubject(context, "")
}
