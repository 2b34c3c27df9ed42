package jsonschema

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// patternCheck looks for mistakes in a regular expression. The registry uses those of Java, which
// can do more than those of Go, so the syntax is checked here.
type patternCheck struct {
	rest   string
	groups int
	// isRepeatable is set if a quantifier can follow.
	isRepeatable bool
}

// checkPattern returns what is wrong with a regular expression.
func checkPattern(pattern string) error {
	c := &patternCheck{rest: pattern}
	for c.rest != "" {
		if err := c.checkNext(); err != nil {
			return err
		}
	}
	if c.groups > 0 {
		return errors.New("a group is not closed")
	}
	return nil
}

// translateCodes writes characters that are escaped by their code, such as \u00e9, as Go needs
// them.
func translateCodes(pattern string) string {
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(pattern, `\`)
		out.WriteString(before)
		if !found || rest == "" {
			return out.String()
		}
		size := 1
		if rest[0] == 'u' && len(rest) >= 5 {
			size = 5
			out.WriteString(`\x{` + rest[1:5] + "}")
		} else {
			out.WriteString(`\` + rest[:1])
		}
		pattern = rest[size:]
	}
}

func (c *patternCheck) checkNext() error {
	first := c.rest[0]
	if first == '\\' {
		c.isRepeatable = true
		return c.skipEscape()
	}
	c.rest = c.rest[1:]
	switch first {
	case '(':
		c.groups++
		c.isRepeatable = false
		return c.skipGroupStart()
	case ')':
		c.groups--
		c.isRepeatable = true
		if c.groups < 0 {
			return errors.New(`")" closes no group`)
		}
	case '|':
		c.isRepeatable = false
	case '[':
		c.isRepeatable = true
		return c.skipClass()
	case '*', '+', '?', '{':
		if !c.isRepeatable {
			return fmt.Errorf("%q repeats nothing", first)
		}
		c.isRepeatable = false
		if first == '{' {
			if err := c.skipCounts(); err != nil {
				return err
			}
		}
		if strings.HasPrefix(c.rest, "?") || strings.HasPrefix(c.rest, "+") {
			c.rest = c.rest[1:]
		}
	default:
		c.isRepeatable = true
	}
	return nil
}

// skipCounts skips the rest of a quantifier such as {2,3}.
func (c *patternCheck) skipCounts() error {
	counts, rest, isClosed := strings.Cut(c.rest, "}")
	low, high, isRange := strings.Cut(counts, ",")
	least, err := strconv.ParseUint(low, 10, 31)
	if !isClosed || err != nil {
		return errors.New(`a number and "}" must follow "{"`)
	}
	if isRange && high != "" {
		most, err := strconv.ParseUint(high, 10, 31)
		if err != nil || most < least {
			return fmt.Errorf("{%s} is not a valid range", counts)
		}
	}
	c.rest = rest
	return nil
}

// skipGroupStart skips what says how a group works, such as ?: or ?<name>.
func (c *patternCheck) skipGroupStart() error {
	rest, isSpecial := strings.CutPrefix(c.rest, "?")
	if !isSpecial {
		return nil
	}
	for _, start := range []string{":", "=", "!", ">", "<=", "<!"} {
		if after, ok := strings.CutPrefix(rest, start); ok {
			c.rest = after
			return nil
		}
	}
	if name, after, ok := strings.Cut(rest, ">"); ok && len(name) > 1 && name[0] == '<' {
		c.rest = after
		return nil
	}
	flags := len(rest) - len(strings.TrimLeft(rest, "idmsuxU-"))
	if flags < len(rest) && rest[flags] == ':' {
		c.rest = rest[flags+1:]
		return nil
	}
	if flags < len(rest) && rest[flags] == ')' {
		c.groups--
		c.rest = rest[flags+1:]
		return nil
	}
	return errors.New(`an unknown group follows "(?"`)
}

// skipClass skips the rest of a class such as [a-z].
func (c *patternCheck) skipClass() error {
	depth := 1
	c.rest = strings.TrimPrefix(c.rest, "^")
	for isFirst := true; c.rest != ""; isFirst = false {
		first := c.rest[0]
		if first == '\\' {
			if err := c.skipEscape(); err != nil {
				return err
			}
			continue
		}
		if (first != ']' || isFirst) && isRange(c.rest) {
			if c.rest[2] < first {
				return fmt.Errorf("%q is not a valid range", c.rest[:3])
			}
			c.rest = c.rest[3:] // another hyphen begins no range
			continue
		}
		c.rest = c.rest[1:]
		switch {
		case first == '[':
			depth++
			c.rest = strings.TrimPrefix(c.rest, "^")
		case first == ']' && !isFirst:
			depth--
			if depth == 0 {
				return nil
			}
		}
	}
	return errors.New(`"[" is not closed`)
}

// isRange reports whether the rest of a class begins with a range of ASCII characters.
func isRange(rest string) bool {
	return len(rest) > 2 && rest[1] == '-' && rest[0] < 0x80 && rest[0] != '[' && rest[2] > ' ' &&
		rest[2] < 0x80 && !strings.ContainsRune(`[]\&`, rune(rest[2]))
}

// skipEscape skips a backslash and what belongs to it.
func (c *patternCheck) skipEscape() error {
	if len(c.rest) < 2 {
		return errors.New("it ends with a backslash")
	}
	letter := c.rest[1]
	c.rest = c.rest[2:]
	isLetter := letter >= 'a' && letter <= 'z' || letter >= 'A' && letter <= 'Z'
	digits := 0
	switch {
	case letter == 'Q':
		_, c.rest, _ = strings.Cut(c.rest, `\E`)
	case letter == 'u':
		digits = 4
	case letter == 'x' && !strings.HasPrefix(c.rest, "{"):
		digits = 2
	case letter == '0':
		digits = 1
	case letter == 'c' && c.rest == "", letter == 'k' && !strings.HasPrefix(c.rest, "<"),
		isLetter && !strings.ContainsRune("tnrfaecxdDsSwWhHvVRXbBAGzZkpPNE", rune(letter)):
		return fmt.Errorf(`\%c has no meaning`, letter)
	case letter == 'c':
		c.rest = c.rest[1:]
	}
	if len(c.rest) < digits || strings.Trim(c.rest[:digits], "0123456789abcdefABCDEF") != "" {
		return fmt.Errorf(`digits must follow \%c`, letter)
	}
	c.rest = c.rest[digits:]
	if letter == 'x' || letter == 'p' || letter == 'P' || letter == 'N' {
		if strings.HasPrefix(c.rest, "{") {
			_, after, isClosed := strings.Cut(c.rest, "}")
			if !isClosed {
				return fmt.Errorf(`the name after \%c is not closed`, letter)
			}
			c.rest = after
		}
	}
	return nil
}
