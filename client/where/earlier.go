package where

import (
	"encoding/json"
	"strings"
	"time"
)

// HasChanged reports whether release 0ec3bf5 may have had another result than Match for a record. A redrive
// of that release has stored only which records its filter examined, not which it sent.
func (f *Filter) HasChanged(r Record) bool {
	if f == nil {
		return false
	}
	first, _ := trimJSON(r.Value).cutValue()
	hasNaN := !json.Valid([]byte(first)) && beginsWithJSON(r.Value)
	for _, all := range f.anyOf {
		hasChanged := false
		for i := range all {
			w := walker{path: all[i].path, condition: &all[i], audits: true, hasChanged: hasNaN && all[i].path.root == inValue}
			if met := w.record(&r); w.hasChanged {
				hasChanged = true
			} else if !met {
				hasChanged = false // both releases reject the record here
				break
			}
		}
		if hasChanged {
			return true
		}
	}
	return false
}

// wasMetBy is the comparison of release 0ec3bf5. It must never change.
func (c *condition) wasMetBy(field *operand) bool {
	text, value, isQuoted := field.text, c.value.text, c.value.isString
	if c.operator == "~" {
		return ContainsString(text, value)
	}
	at, isTime := parseInstant(text)
	instant, isInstant := parseInstant(value)
	n, hasNumber := parseNumber(text)
	number, isNumber := parseNumber(value)
	digits, _ := cutDigits(text)
	switch {
	case isTime && isInstant && !(isQuoted && c.isEquality()):
		return c.accepts(at.Compare(instant))
	case hasNumber && isNumber && (!c.isEquality() || !field.isString || !isQuoted && n.isPlain && number.isPlain):
		return c.accepts(n.compare(&number))
	case !c.isEquality() && (isNumber && digits == "" && !isQuoted || !field.isString && text != value):
		return false
	}
	return c.accepts(strings.Compare(text, value))
}

// parseInstant reads the only times that release 0ec3bf5 knew.
func parseInstant(text string) (time.Time, bool) {
	at, err := time.Parse(time.RFC3339, text)
	return at, err == nil && len(text) > len(time.DateTime)
}
