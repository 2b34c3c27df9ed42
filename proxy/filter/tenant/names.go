package tenant

import (
	"fmt"
	"math"
	"regexp/syntax"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// prefixer adds the prefix to the names in one request. It continues after an error, so that all
// names in a refusal have the same form.
type prefixer struct {
	filter *Filter
	key    int16
	err    error
}

// keepsName reports whether a name must stay unchanged: Kafka refuses the name, but would accept it
// with a prefix.
func (w *prefixer) keepsName(k filter.Kind, name string) bool {
	switch {
	case k == filter.TopicName:
		return name == "" || name == "." || name == ".."
	case name != "":
		return false
	case k == filter.GroupName:
		// Members need a group with a name, offsets do not.
		switch kmsg.Key(w.key) {
		case kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.TxnOffsetCommit,
			kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat:
			return true
		}
		return false
	}
	return true
}

// prefixName adds the prefix to a name, or to a regular expression for names.
func (w *prefixer) prefixName(k filter.Kind, name string) string {
	if k == filter.NameRegex {
		return w.prefixRegex(name)
	}
	if w.keepsName(k, name) {
		return name
	}
	if len(name) > math.MaxInt16-len(w.filter.prefix) && w.err == nil {
		code := protocol.InvalidRequest
		switch k {
		case filter.TopicName:
			code = protocol.InvalidTopicException
		case filter.GroupName:
			code = protocol.InvalidGroupID
		}
		w.err = filter.Refuse(code, "The name is too long.")
	}
	return w.filter.prefix + name
}

// prefixRegex turns a regular expression for names into one for names with the prefix. Both must
// match whole names.
func (w *prefixer) prefixRegex(text string) string {
	if text == "" {
		return ""
	}
	re, err := syntax.Parse(text, syntax.Perl)
	// An unbalanced parenthesis would escape the group that is added around it.
	if err != nil {
		if w.err == nil {
			why := fmt.Sprintf("`%s` is not a valid regular expression: %s.", text, err)
			w.err = filter.Refuse(protocol.InvalidRegularExpression, why)
		}
		return text
	}
	// An open quotation would include the closing parenthesis.
	if removeStartConditions(re) || strings.Contains(text, `\Q`) {
		text = re.String()
	}
	return w.filter.quoted + "(?:" + text + ")"
}

// removeStartConditions removes conditions that match only at the start of the text, as the prefix
// precedes the expression. It reports whether it found any.
func removeStartConditions(re *syntax.Regexp) (found bool) {
	switch re.Op {
	case syntax.OpBeginText, syntax.OpBeginLine:
		*re = syntax.Regexp{Op: syntax.OpEmptyMatch}
		return true
	case syntax.OpCapture:
		return removeStartConditions(re.Sub[0])
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			found = removeStartConditions(sub) || found
		}
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			found = removeStartConditions(sub) || found
			if sub.Op != syntax.OpEmptyMatch {
				break
			}
		}
	}
	return found
}

// cutName removes the prefix from a name. It returns false if the name does not belong to the
// tenant.
func (f *Filter) cutName(k filter.Kind, name string) (string, bool) {
	if rest, ok := strings.CutPrefix(name, f.prefix); ok {
		return rest, true
	}
	if (&prefixer{filter: f}).keepsName(k, name) {
		return name, true
	}
	return "", false
}

// cutField removes the prefix from a name or text in a response. Names that do not belong to the
// tenant are dropped.
func (f *Filter) cutField(k filter.Kind, text *string) filter.Fate {
	switch k {
	case filter.Message:
		*text = f.cutFromText(*text)
	case filter.NameRegex:
		*text = f.cutRegex(*text)
	default:
		name, mine := f.cutName(k, *text)
		if !mine {
			return filter.Drop
		}
		*text = name
	}
	return filter.Keep
}

// cutRegex reverses prefixRegex. The result may be a different but equivalent expression.
func (f *Filter) cutRegex(text string) string {
	rest, ok := strings.CutPrefix(text, f.quoted+"(?:")
	if !ok {
		return text
	}
	return strings.TrimSuffix(rest, ")")
}

// cutFromText removes the prefix from the names in a message for people.
func (f *Filter) cutFromText(text string) string {
	var out strings.Builder
	for rest := text; ; {
		i := strings.Index(rest, f.prefix)
		if i < 0 {
			out.WriteString(rest)
			return out.String()
		}
		out.WriteString(rest[:i])
		position := len(text) - len(rest) + i
		inWord := position > 0 && isNameCharacter(text[position-1])
		if inWord { // it is not the start of a name
			out.WriteString(f.prefix)
		}
		rest = rest[i+len(f.prefix):]
	}
}

// isNameCharacter reports whether the name of a topic may contain c.
func isNameCharacter(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' ||
		c == '.' || c == '_' || c == '-'
}
