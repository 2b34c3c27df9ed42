package config

import (
	"math"
	"strconv"
	"strings"

	"weir/internal/text/java"
)

// Rule restricts the values of a setting. The zero Rule allows every value of the setting's type.
type Rule struct {
	Min, Max     int64   // bounds of whole numbers; both 0: no bounds
	MinF, MaxF   float64 // bounds of a Double; both 0: no bounds
	Words        []string
	Classes      []KnownClass // allowed Java classes; nil allows any text
	Fold         bool         // ignore the case of Words
	NonEmpty     bool         // a String has at least one character, a List at least one item
	Custom       check        // replaces the fields above
	CustomAllows string       // describes the values that Custom allows
}

// check returns Kafka's error message for an invalid value, or "". The value is trimmed.
type check func(name, value string) string

// Allowed describes the valid values to users.
func (s *Setting) Allowed() string {
	r := s.Rule
	if r == nil {
		r = &Rule{}
	}
	if r.Custom != nil {
		return r.CustomAllows
	}
	switch s.Type {
	case Boolean:
		return "true or false"
	case Int, Short, Long:
		return "an integer" + r.bounds(s.Type)
	case Double:
		if r.MinF != 0 || r.MaxF != 0 {
			return "a number from " + formatDouble(r.MinF) + " to " + formatDouble(r.MaxF)
		}
		return "a number"
	case List:
		text := "a list, separated by commas"
		if len(r.Words) > 0 {
			text = "a list of " + strings.Join(r.Words, ", ") + ", separated by commas"
		}
		if len(r.Classes) > 0 {
			text = "a list of " + r.classNames() + ", separated by commas"
		}
		if r.NonEmpty {
			text += ", not empty"
		}
		return text
	case Password:
		return "a secret"
	}
	switch {
	case len(r.Words) > 0:
		return "one of " + strings.Join(r.Words, ", ")
	case len(r.Classes) > 0:
		return r.classNames() + ", the only class that Weir has an equivalent of"
	case r.NonEmpty:
		return "a non-empty string"
	}
	return "a text"
}

func (r *Rule) bounds(t Type) string {
	lo, hi := r.valueLimits(t)
	_, top := limits(t)
	bottom, _ := limits(t)
	switch {
	case lo != bottom && hi != top:
		return " from " + strconv.FormatInt(lo, 10) + " to " + strconv.FormatInt(hi, 10)
	case lo != bottom:
		return " of at least " + strconv.FormatInt(lo, 10)
	case hi != top:
		return " of at most " + strconv.FormatInt(hi, 10)
	}
	return ""
}

// valueLimits returns the bounds of the rule, or those of the type if the rule has none.
func (r *Rule) valueLimits(t Type) (lo, hi int64) {
	lo, hi = limits(t)
	if r.Min != 0 || r.Max != 0 {
		lo = max(lo, r.Min)
		hi = min(hi, r.Max)
	}
	return lo, hi
}

func limits(t Type) (lo, hi int64) {
	switch t {
	case Int:
		return math.MinInt32, math.MaxInt32
	case Short:
		return math.MinInt16, math.MaxInt16
	}
	return math.MinInt64, math.MaxInt64
}

// Check returns Kafka's error message for an invalid value, or "". As in Kafka, spaces around the
// value are ignored. The message has no password of a URL.
func (s *Setting) Check(value string) string {
	message := s.check(value)
	if shown := redactURLs(s.Name, value); message != "" && shown != value {
		return "Invalid value " + shown + " for configuration " + s.Name + ": Expected " + s.Allowed()
	}
	return message
}

func (s *Setting) check(value string) string {
	if s.Type != Password {
		value = strings.TrimSpace(value)
	}
	r := s.Rule
	if r == nil {
		r = &Rule{}
	}
	wrong := func(why string) string {
		return "Invalid value " + value + " for configuration " + s.Name + ": " + why
	}
	switch s.Type {
	case Boolean:
		if !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false") {
			return wrong("Expected value to be either true or false")
		}
	case Int, Short, Long:
		n, ok := parseWhole(value, s.Type)
		if !ok {
			return wrong("Not a number of type " + s.Type.String())
		}
		if r.Custom == nil {
			value = strconv.FormatInt(n, 10) // Kafka's message has the number, not the text
			return r.checkWhole(n, s.Type, wrong)
		}
	case Double:
		f, ok := parseDouble(value)
		if !ok {
			return wrong("Not a number of type DOUBLE")
		}
		if r.MinF != 0 || r.MaxF != 0 {
			value = java.FormatFloat(f, 64) // Kafka's message has the number, not the text
			return r.checkDouble(f, wrong)
		}
	}
	if r.Custom != nil {
		return r.Custom(s.Name, value)
	}
	switch s.Type {
	case List:
		if wrong := r.checkList(s.Name, value); wrong != "" {
			return wrong
		}
		return r.checkClasses(s.Name, SplitList(value))
	case String:
		if wrong := r.checkClasses(s.Name, []string{value}); wrong != "" {
			return wrong
		}
		return r.checkString(s.Name, value, wrong)
	}
	return ""
}

func (r *Rule) checkWhole(n int64, t Type, wrong func(string) string) string {
	lo, hi := r.valueLimits(t)
	switch {
	case n < lo:
		return wrong("Value must be at least " + strconv.FormatInt(lo, 10))
	case n > hi:
		return wrong("Value must be no more than " + strconv.FormatInt(hi, 10))
	}
	return ""
}

func (r *Rule) checkDouble(f float64, wrong func(string) string) string {
	switch {
	case !(f >= r.MinF): // also true for NaN
		return wrong("Value must be at least " + formatDouble(r.MinF))
	case f > r.MaxF:
		return wrong("Value must be no more than " + formatDouble(r.MaxF))
	}
	return ""
}

func (r *Rule) checkString(name, value string, wrong func(string) string) string {
	if r.NonEmpty && value == "" {
		return wrong("String must be non-empty")
	}
	if len(r.Words) == 0 {
		return ""
	}
	for _, w := range r.Words {
		if w == value || r.Fold && strings.EqualFold(w, value) {
			return ""
		}
	}
	if r.Fold {
		return wrong("String must be one of (case insensitive): " + strings.Join(r.Words, ", "))
	}
	return wrong("String must be one of: " + strings.Join(r.Words, ", "))
}

// checkList implements Kafka's ValidList (KIP-1161). It accepts duplicates: a broker that starts
// ignores them.
func (r *Rule) checkList(name, value string) string {
	items := SplitList(value)
	if len(items) == 0 {
		if !r.NonEmpty {
			return ""
		}
		valid := "any non-empty value"
		if len(r.Words) > 0 {
			valid = "[" + strings.Join(r.Words, ", ") + "]"
		}
		return "Configuration '" + name + "' must not be empty. Valid values include: " + valid
	}
	for _, item := range items {
		if item == "" {
			return "Configuration '" + name + "' values must not be empty."
		}
		known := len(r.Words) == 0
		for _, w := range r.Words {
			known = known || w == item
		}
		if !known {
			return "Invalid value " + item + " for configuration " + name +
				": String must be one of: " + strings.Join(r.Words, ", ")
		}
	}
	return ""
}

// SplitList splits a List value at its commas and trims the items. An empty value has no items, but
// an item can be empty.
func SplitList(value string) []string {
	value = strings.TrimSpace(value)
	if value == "" {
		return nil
	}
	items := strings.Split(value, ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items
}

// isUnique removes duplicates in place and keeps the first of each.
func isUnique(items []string) []string {
	if len(items) < 2 {
		return items
	}
	return appendNew(items[:0], items)
}

func parseWhole(value string, t Type) (int64, bool) {
	bits := 64
	switch t {
	case Int:
		bits = 32
	case Short:
		bits = 16
	}
	n, err := strconv.ParseInt(value, 10, bits)
	return n, err == nil
}

// formatDouble formats the bounds of a rule as Java does.
func formatDouble(f float64) string {
	return strconv.FormatFloat(f, 'g', -1, 64)
}

var typeNames = [...]string{
	"UNKNOWN", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD",
}

// String returns Kafka's name of the type.
func (t Type) String() string {
	if int(t) < 0 || int(t) >= len(typeNames) {
		return typeNames[Unknown]
	}
	return typeNames[t]
}
