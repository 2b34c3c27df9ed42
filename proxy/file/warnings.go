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

// logWarnings logs the warnings of the configuration file name as errors, which they are in Check.
func (f *File) logWarnings(name string) {
	for _, w := range f.warnings {
		f.log.Error(w.Text, "file", name, "line", w.Line)
	}
	for _, w := range f.clientWarnings {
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
