package tools

import (
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/dlclark/regexp2/v2"
)

// pattern is a regular expression that must match a whole name.
type pattern func(name string) bool

// compilePattern reads a Java regular expression. Go's expressions take linear time, so they are
// used wherever they can express the pattern; the others, such as ^(?!__).*, need backtracking.
func compilePattern(expr string) (pattern, error) {
	whole := `\A(?:` + expr + `)\z`
	if re, err := regexp.Compile(whole); err == nil {
		return re.MatchString, nil
	}
	re, err := regexp2.Compile(whole)
	if err != nil {
		return nil, err
	}
	re.MatchTimeout = time.Second
	return func(name string) bool {
		ok, err := re.MatchString(name)
		return err == nil && ok
	}, nil
}

// splitPattern splits a text wherever a Java regular expression matches.
func splitPattern(expr, text string) ([]string, error) {
	if re, err := regexp.Compile(expr); err == nil {
		return re.Split(text, -1), nil
	}
	re, err := regexp2.Compile(expr)
	if err != nil {
		return nil, err
	}
	return re.Split(text, -1)
}

// topicFilter reads a list of topics as Kafka's tools do: a regular expression in which a comma
// stands for "or".
func topicFilter(list string) (pattern, error) {
	expr := strings.ReplaceAll(strings.ReplaceAll(strings.TrimSpace(list), ",", "|"), " ", "")
	expr = strings.Trim(expr, `"'`)
	p, err := compilePattern(expr)
	if err != nil {
		return nil, errors.New(expr + " is an invalid regex.")
	}
	return p, nil
}

// internalTopic reports whether a topic belongs to Kafka itself.
func internalTopic(name string) bool {
	return name == "__consumer_offsets" || name == "__transaction_state" || name == "__share_group_state"
}
