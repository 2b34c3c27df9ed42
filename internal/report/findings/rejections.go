package findings

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"weir/internal/text/quantity"
	"weir/protocol"
)

// Rejection is a kind of request that failed. It names a group or a topic.
type Rejection struct {
	Client       Client
	Request      string // an API, or the operation that was denied
	Group, Topic string
	Code         protocol.Code
}

type rejected struct {
	reason              string
	times               int
	first, last, logged time.Time
}

// deniedByProxy ends the name that the proxy's access filter sends in place of a denied topic. The
// filter removes it from responses, so a fact would reveal that topic, and call it missing.
const deniedByProxy = "/denied"

func isReportable(topic string) bool {
	return len(topic) <= maxTopicName && !strings.HasSuffix(topic, deniedByProxy)
}

// retryAge is how soon a consumer that still waits for its offsets asks again.
const retryAge = 5 * time.Second

// IsRejection reports whether an error is more than a step of the protocol, which clients handle.
func IsRejection(code protocol.Code) bool {
	switch code {
	case protocol.None, protocol.MemberIDRequired, protocol.RebalanceInProgress, protocol.StaleMemberEpoch:
		return false
	case protocol.CorruptMessage, protocol.NotEnoughReplicas:
		return true
	}
	return !code.Retriable()
}

// NoteRejection records a rejection, and returns it as a fact if it is due for the log: each kind
// once a minute, and maxLogged kinds in all. reason may be empty, and names no other resource.
func (r *Rules) NoteRejection(now time.Time, x Rejection, reason string) (f Finding, isDue bool) {
	const maxLogged = 20
	if x.Group == "" && x.Topic == "" || len(x.Group) > MaxName || !isReportable(x.Topic) {
		return f, false
	}
	if r.deleted[x.Group] {
		r.purge()
	}
	x.Group, x.Topic = strings.Clone(x.Group), strings.Clone(x.Topic)
	e, ok := r.rejections.get(x)
	if !ok || now.Sub(e.last) > r.times.Window {
		e = &rejected{first: now}
	}
	e.reason, e.times, e.last = clip(reason), e.times+1, now
	r.rejections.put(x, e)
	if now.Sub(r.loggedSince) >= time.Minute {
		r.loggedSince, r.logged = now, 0
	}
	if !isLogged(x.Code) || now.Sub(e.logged) < time.Minute || r.logged >= maxLogged {
		return f, false
	}
	e.logged, r.logged = now, r.logged+1
	return x.fact(now, e), true
}

// clip returns a copy of the beginning of a text.
func clip(text string) string { return strings.Clone(text[:min(len(text), 300)]) }

// isLogged is false for what the audit log or the group's log lines have, and for what clients wait for.
func isLogged(code protocol.Code) bool {
	switch code {
	case protocol.TopicAuthorizationFailed, protocol.GroupAuthorizationFailed, protocol.UnknownTopicOrPartition,
		protocol.UnknownMemberID, protocol.IllegalGeneration, protocol.FencedMemberEpoch, protocol.UnstableOffsetCommit:
		return false
	}
	return true
}

func (x *Rejection) fact(now time.Time, e *rejected) Finding {
	if x.Code == protocol.UnknownTopicOrPartition {
		f := missingTopic("", x.Topic, x.Client, "asked for it "+span(now.Sub(e.last))+" ago")
		f.FirstSeen = e.first
		return f
	}
	if x.Code == protocol.UnstableOffsetCommit {
		return Finding{
			Name: OpenTransaction, Group: x.Group, Instance: clientInstance("offsets", x.Client),
			Evidence: fmt.Sprintf("An open transaction has offsets of the group, so %s cannot start: it got %s %s ago.",
				x.Client, x.Code.String(), span(now.Sub(e.last))),
			Fix: fmt.Sprintf("Commit or abort the transaction. If its producer has exited, start one with the same "+
				"transactional id, or wait for its %s.", transactionSetting.to(x.Client)),
		}
	}
	return Finding{
		Name: RejectedRequests, Group: x.Group, Topic: x.Topic, FirstSeen: e.first, LastSeen: e.last,
		Instance: clientInstance(x.Request+"/"+x.Code.String(), x.Client), Fix: x.advice(e.reason),
		Evidence: fmt.Sprintf("The broker rejected %s of %s with %s, most recently %s ago: %q.", quantity.Of(e.times, x.Request+" request"),
			x.Client, x.Code.String(), span(now.Sub(e.last)), strings.TrimSuffix(cmp.Or(e.reason, x.Code.Message()), ".")),
	}
}

// TooManyProducers is the message of a NOT_ENOUGH_REPLICAS that has nothing to do with replicas.
const TooManyProducers = "The broker's memory limit allows no new producer until others have been idle for five minutes."

func (x *Rejection) advice(reason string) string {
	if reason == TooManyProducers {
		return "Reuse producers instead of creating new ones, or raise the broker's memory limit."
	}
	switch x.Code {
	case protocol.TopicAuthorizationFailed, protocol.GroupAuthorizationFailed:
		return "Add an ACL that allows this operation to the client's user."
	case protocol.InvalidRecord:
		return "Correct the records, or the topic config that forbids them."
	case protocol.InvalidTimestamp:
		return "Give timestamps in milliseconds, or raise the topic's message.timestamp.before.max.ms or message.timestamp.after.max.ms."
	case protocol.MessageTooLarge:
		return "Send smaller batches, or raise the topic's max.message.bytes."
	case protocol.OutOfOrderSequenceNumber:
		return "An earlier batch did not arrive. If the producer does not recover, create a new one."
	case protocol.NotEnoughReplicas:
		return "Start the offline brokers, or lower the topic's min.insync.replicas."
	case protocol.InconsistentGroupProtocol:
		return fmt.Sprintf("Give all members an assignor in common, or give this application its own %s.", groupSetting.to(x.Client))
	case protocol.InvalidSessionTimeout:
		return "Use a session timeout between the broker's group.min.session.timeout.ms and group.max.session.timeout.ms."
	case protocol.FencedInstanceID, protocol.UnreleasedInstanceID:
		return "Give each consumer its own group.instance.id."
	case protocol.UnknownMemberID, protocol.IllegalGeneration, protocol.FencedMemberEpoch:
		return "The client is not a member of the current generation, and must rejoin. See the group's rebalances."
	}
	return otherErrorAdvice
}

const otherErrorAdvice = "Check how the application handles this error."

type groupUser struct {
	group  string
	client Client
}

// NoteGroupLookup records that a client has looked up a group's coordinator. That is all that connects
// a librdkafka consumer with its group while none of its topics exists.
func (r *Rules) NoteGroupLookup(now time.Time, group string, c Client) {
	if group != "" && len(group) <= MaxName {
		r.groupUsers.put(groupUser{strings.Clone(group), c}, now)
	}
}

func (r *Rules) addRequests(l *factList, partitions func(string) int) {
	r.rejections.deleteFunc(func(x Rejection, e *rejected) bool {
		age := l.now.Sub(e.last)
		return age > r.times.Window || x.Code == protocol.UnstableOffsetCommit && age > retryAge ||
			x.Code == protocol.UnknownTopicOrPartition && partitions(x.Topic) > 0
	})
	r.rejections.overflowed = r.rejections.overflowed && r.rejections.len() >= r.rejections.limit
	for x, e := range r.rejections.all() {
		l.add(x.fact(l.now, e))
	}
	for u, at := range r.groupUsers.all() {
		if l.now.Sub(at) <= r.times.Expiry {
			l.add(Finding{Name: usesGroup, Group: u.group, Instance: u.client.String()})
		}
	}
}
