package group

import (
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"

	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// The coordinator resolves regular expressions and writes the matching topics to the log. So
// everything that depends on them is the same after a load. Kafka does this in another thread. Here
// a timer that is due at once starts an operation for it.

const (
	// regexPauseMs is the minimum time between two resolutions of a group (Kafka's
	// REGEX_BATCH_REFRESH_MIN_INTERVAL_MS).
	regexPauseMs = 10_000
	// maxRegexSize limits the number of instructions of an expression, because the coordinator
	// matches it with every topic name.
	maxRegexSize = 10_000
)

// regexChange tells how a heartbeat has changed the regular expression of a member.
type regexChange uint8

const (
	regexSame     regexChange = iota
	regexNew                  // changed, and not resolved yet
	regexResolved             // changed, and already resolved
)

// updateRegex applies a changed regular expression, and starts a resolution if it is due.
func (o *change) updateRegex() (regexChange, *refusal) {
	c := o.group
	before := *o.old.regex
	after := *o.next.regex
	status := regexSame
	refresh := false
	if before != after {
		status = regexNew
		if before != "" && c.regexes[before] == 1 {
			o.appendMember(typeConsumerRegex, before, nil)
		}
		_, resolved := c.resolved[after]
		switch {
		case after == "":
			status = regexResolved
		case c.regexes[after] == 0:
			if _, err := compileRegex(after); err != nil {
				return 0, refuse(protocol.InvalidRegularExpression,
					"SubscribedTopicRegex `%s` is not a valid regular expression: %s.",
					after, describeRegex(err))
			}
			refresh = true
		case resolved:
			status = regexResolved
		}
	}
	if _, resolving := o.machine.resolving[c.id]; resolving || !refresh && len(c.regexes) == 0 {
		return status, nil
	}
	version, when := c.lastResolved()
	if when > 0 && !o.machine.cfg.ConsumerRegexIsEager && isRecent(o.now, when, regexPauseMs+1) {
		return status, nil
	}
	want := maps.Clone(c.regexes)
	if before != "" {
		addCount(&want, before, -1)
	}
	if after != "" {
		addCount(&want, after, 1)
	}
	refresh = refresh || len(want) != len(c.resolved) || version < o.machine.newTopics ||
		o.now > when+int64(o.machine.cfg.ConsumerRegexRefreshMs)
	if refresh && len(want) > 0 {
		o.regexTimer = true
	}
	return status, nil
}

// lastResolved returns the metadata version and the time of the last resolution. All expressions of
// a group are resolved together.
func (c *consumerGroup) lastResolved() (version, when int64) {
	for _, r := range c.resolved {
		version, when = max(version, r.version), max(when, r.when)
	}
	return version, when
}

// regexExpired resolves the expressions of a group, unless the group is gone.
func (s *step) regexExpired(g *group, id string) {
	may := s.machine.resolving[id]
	delete(s.machine.resolving, id)
	if g != nil && g.consumer != nil {
		s.consumerStep(g.consumer).resolveRegexes(may)
	}
}

// resolveRegexes finds the topics that match the expressions of the group. If they have changed,
// the group gets a new epoch.
func (s consumerStep) resolveRegexes(may func(topic string) bool) {
	c := s.group
	topics := maps.Clone(c.topics)
	bump := false
	for _, regex := range sortedKeys(c.regexes) {
		v := consumerRegexValue{
			topics:    s.machine.matchingTopics(regex, may),
			version:   s.machine.metadata.Version(),
			timestamp: s.now,
		}
		old := c.resolved[regex].topics
		if !slices.Equal(old, v.topics) {
			bump = true
			countRegexMatches(topics, old, -1)
			countRegexMatches(topics, v.topics, 1)
		}
		s.appendMember(typeConsumerRegex, regex, &v)
	}
	if len(s.effects.Records) == 0 {
		return
	}
	hash := s.machine.metadataHash(maps.Keys(topics))
	if bump || hash != c.metadataHash {
		s.appendGroup(typeConsumerMetadata, &consumerMetadataValue{c.epoch + 1, hash})
		s.noteChange(c.id, c.epoch+1, grouphistory.PatternResolved, grouphistory.Member{}, nil)
		c.checkedVersion = s.machine.metadata.Version()
	}
}

// compileRegex compiles an expression with the syntax of RE2, like Kafka.
func compileRegex(regex string) (*regexp.Regexp, error) {
	tree, err := syntax.Parse(regex, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if regexSize(tree) > maxRegexSize {
		return nil, &syntax.Error{Code: syntax.ErrLarge, Expr: regex}
	}
	re, err := regexp.Compile(regex)
	if err != nil {
		return nil, err
	}
	re.Longest() // a match of the whole name is the longest one
	return re, nil
}

// regexSize estimates the number of instructions of an expression without compiling it.
func regexSize(re *syntax.Regexp) int {
	n := 1 + len(re.Rune)
	for _, sub := range re.Sub {
		n += regexSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return min(n, maxRegexSize+1)
}

func describeRegex(err error) string {
	if e, ok := err.(*syntax.Error); ok {
		return string(e.Code)
	}
	return fmt.Sprint(err)
}

// consumerMetadataChanged handles new metadata. A group applies it with its next heartbeat,
// and each topic is hashed once for each version.
func (s *step) consumerMetadataChanged(old Metadata) {
	if len(s.machine.index.regexGroups) > 0 {
		s.machine.noteNewTopics(old)
	}
}
