package console

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// condition compares a field of a value with a text or a number.
type condition struct {
	path     []string
	operator string
	value    string // in lower case for ~
}

// operators are those of a condition, the longer ones first, with their short forms.
var operators = []struct{ typed, short string }{
	{"==", "="}, {"!=", "!="}, {"<>", "!="}, {">=", ">="}, {"<=", "<="}, {"=", "="}, {">", ">"}, {"<", "<"}, {"~", "~"},
}

// parseConditions reads conditions such as customer.city = Paris and total >= 100. As in SQL, "and"
// binds more strongly than "or". Values with other operators or such words can be in quotation
// marks.
func parseConditions(text string) (*conditions, error) {
	rest := strings.TrimSpace(text)
	if rest == "" {
		return nil, nil
	}
	all := [][]condition{nil}
	for {
		c, after, err := parseCondition(rest)
		if err != nil {
			return nil, err
		}
		if c.operator == "~" {
			c.value = strings.ToLower(c.value)
		}
		last := len(all) - 1
		all[last] = append(all[last], c)
		joint, length := jointAt(after)
		if length == 0 {
			if after != "" {
				return nil, invalid("“%s” must begin with “and” or “or”.", safe(after))
			}
			return &conditions{anyOf: all}, nil
		}
		if joint == "or" {
			all = append(all, nil)
		}
		if rest = strings.TrimSpace(after[length:]); rest == "" {
			return nil, invalid("Enter another condition after “%s”, or remove it.", safe(after[:length]))
		}
	}
}

// parseCondition reads the first condition of a text, and returns what follows.
func parseCondition(text string) (c condition, rest string, err error) {
	at := strings.IndexAny(text, "!=<>~")
	if at <= 0 {
		return c, "", wrongCondition(text)
	}
	field := strings.TrimSpace(text[:at])
	isQuoted := false
	if field[0] == '"' || field[0] == '\'' {
		name, end := unquote(field)
		if isQuoted = end == len(field); !isQuoted {
			return c, "", wrongCondition(text)
		}
		field = name
	}
	c.path = strings.Split(field, ".")
	for _, o := range operators {
		if strings.HasPrefix(text[at:], o.typed) {
			c.operator = o.short
			rest = strings.TrimSpace(text[at+len(o.typed):])
			break
		}
	}
	if c.operator == "" || slices.Contains(c.path, "") || !isQuoted && isExpression(field) {
		return c, "", wrongCondition(text)
	}
	if rest != "" && (rest[0] == '"' || rest[0] == '\'') {
		value, length := unquote(rest)
		if length == 0 {
			return c, "", invalid("The quotation mark before “%s” is not closed.", safe(rest[1:]))
		}
		c.value = value
		return c, strings.TrimSpace(rest[length:]), nil
	}
	end := 0
	for end < len(rest) {
		if _, length := jointAt(rest[end:]); length > 0 && (end == 0 || isBoundary(rest, end)) {
			break
		}
		end++
	}
	c.value = strings.TrimSpace(rest[:end])
	if second := operatorAt(c.value); second >= 0 {
		whole := text[:len(text)-len(rest)+end]
		return c, "", invalid("“%s” has a second “%s”. Put “and” or “or” between two conditions, or put the value in "+
			"quotation marks.", safe(whole), safe(c.value[second:second+1]))
	}
	return c, rest[end:], nil
}

// joints are the words and signs between two conditions.
var joints = []struct{ typed, word string }{{"and", "and"}, {"or", "or"}, {"&&", "and"}, {"||", "or"}}

// jointAt returns the word with which a text begins, if it joins conditions.
func jointAt(text string) (word string, length int) {
	for _, j := range joints {
		n := len(j.typed)
		if len(text) < n || !strings.EqualFold(text[:n], j.typed) {
			continue
		}
		if unicode.IsLetter(rune(j.typed[0])) && len(text) > n && !unicode.IsSpace(rune(text[n])) {
			continue // such as order
		}
		return j.word, n
	}
	return "", 0
}

// isBoundary reports whether a joint can begin at an offset: a word only behind a space.
func isBoundary(text string, at int) bool {
	return text[at] == '&' || text[at] == '|' || unicode.IsSpace(rune(text[at-1]))
}

// isExpression reports whether a name has parts of a language that the console does not know.
func isExpression(name string) bool {
	words := strings.Fields(name)
	return name[0] == '(' || name[0] == '!' || len(words) > 1 && strings.EqualFold(words[0], "not") ||
		strings.Contains(name, "&&") || strings.Contains(name, "||") ||
		slices.ContainsFunc(words, func(word string) bool {
			_, length := jointAt(word)
			return length == len(word)
		})
}

// operatorAt returns where a value has an operator that belongs to a condition, or -1. An operator
// in the middle of a word, as in a=b, is a part of the value.
func operatorAt(value string) int {
	for i := range len(value) {
		isAlone := i == 0 || value[i-1] == ' ' || i+1 < len(value) && value[i+1] == ' '
		if isAlone && strings.IndexByte("=<>~", value[i]) >= 0 {
			return i
		}
	}
	return -1
}

// unquote returns the text in the quotation marks with which a text begins, and their end. In
// single marks, as in SQL, two marks stand for one.
func unquote(text string) (value string, end int) {
	if text[0] == '"' {
		quoted, err := strconv.QuotedPrefix(text)
		if err != nil {
			return "", 0
		}
		value, _ = strconv.Unquote(quoted)
		return value, len(quoted)
	}
	var out strings.Builder
	for i := 1; i < len(text); i++ {
		switch {
		case text[i] != '\'':
			out.WriteByte(text[i])
		case i+1 < len(text) && text[i+1] == '\'':
			out.WriteByte('\'')
			i++
		default:
			return out.String(), i + 1
		}
	}
	return "", 0
}

func wrongCondition(text string) error {
	return invalid("“%s” is not a condition. Enter a field and a value, such as total > 100 and customer.city = "+
		"Paris. Names and values with “and” or “or” need quotation marks.", safe(text))
}
