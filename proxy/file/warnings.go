package file

import (
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
)

// addWarning reports a mistake with which the proxy can still run. It is an error in Check, and
// Read only logs it, because a file that started an earlier release must keep starting.
//
// A filter reports such mistakes by implementing filter.Warner.
func (d *decoder) addWarning(line int, format string, args ...any) {
	d.warnings = append(d.warnings, Problem{line, fmt.Sprintf(format, args...)})
}

// addUnmatched reports a pattern that cannot match what its author means. If it says what a rule protects
// or denies, the rule would fail open, so Read fails too. Any other pattern only grants less.
func (d *decoder) addUnmatched(protects bool, line int, format string, args ...any) {
	if protects {
		d.addProblem(line, format, args...)
	} else {
		d.addWarning(line, format, args...)
	}
}

// addCaution reports a value that has no effect, or probably not the intended one. Read logs it, and the
// check prints it, but neither fails, because it may be harmless.
func (d *decoder) addCaution(line int, format string, args ...any) {
	d.cautions = append(d.cautions, Problem{line, fmt.Sprintf(format, args...)})
}

// checkLiterals reports the elements of a rule's lists that look like patterns or lists, but are taken literally.
func (d *decoder) checkLiterals(rule *yaml.Node) {
	for _, list := range []struct{ key, advice string }{
		{"clients", "list each id, with * for any characters"},
		{"writable-groups", "list each group, with * for any characters"},
		{"headers", "list each name"},
		{"remove", "list each path"},
		{"hash", "list each path"},
	} {
		if _, elements := lookup(rule, list.key); elements != nil {
			for _, n := range elements.Content {
				if list.key == "headers" && strings.Contains(n.Value, "*") { // they would stay in plaintext
					d.addProblem(n.Line, "headers: %q matches no header, because * is no wildcard here: list each name", n.Value)
				} else if strings.ContainsAny(n.Value, "|,^") || list.key == "clients" && looksLikeRegexp(n.Value) {
					d.addCaution(n.Line, "%s: %q is neither a list nor a regular expression: %s", list.key, n.Value, list.advice)
				}
			}
		}
	}
}

// logWarnings logs the warnings of the configuration file name as errors, which they are in Check.
func (f *File) logWarnings(name string) {
	for _, w := range f.warnings {
		f.log.Error(w.Text, "file", name, "line", w.Line)
	}
	for _, w := range f.cautions {
		f.log.Warn(strings.TrimPrefix(w, "warning: "))
	}
}

// checkSecret warns about a variable in the value of a field with the tag secret:"true". Such a
// field has a sibling whose key ends in -file.
func (d *decoder) checkSecret(field reflect.StructField, key, value *yaml.Node) {
	if field.Tag.Get("secret") == "true" && strings.Contains(value.Value, "${") {
		d.addWarning(key.Line, "%v", errVariable(key.Value))
	}
}

func errVariable(key string) error {
	return fmt.Errorf("%s: variables such as ${NAME} are not expanded: use %s-file", key, key)
}
