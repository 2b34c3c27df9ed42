package grouphistory

import (
	"strings"
	"time"
)

// Kept is the number of rebalances that are kept for each group.
const Kept = 20

// Cause is the stable name of what started a rebalance.
type Cause string

// The causes.
const (
	Joined              Cause = "joined"
	Rejoined            Cause = "rejoined"
	Left                Cause = "left"
	SubscriptionChanged Cause = "subscription-changed"
	SessionTimeout      Cause = "session-timeout"
	RebalanceTimeout    Cause = "rebalance-timeout"
	Evicted             Cause = "evicted"
	TopicsChanged       Cause = "topics-changed"
	PatternResolved     Cause = "pattern-resolved"
	SettingsChanged     Cause = "settings-changed"
	Requested           Cause = "requested"
	Disconnected        Cause = "disconnected"
	Replaced            Cause = "replaced"
)

// IsLoss reports whether a member was removed without leaving.
func (c Cause) IsLoss() bool {
	return c == SessionTimeout || c == RebalanceTimeout || c == Disconnected || c == Replaced
}

// Member identifies a member of a group.
type Member struct {
	ID       string `json:"id"`
	ClientID string `json:"clientId"`
	Host     string `json:"host"`
}

// NewMember returns a member whose text has a limited length.
func NewMember(id, clientID, host string) Member {
	return Member{Clip(id), Clip(clientID), strings.TrimPrefix(host, "/")}
}

// ShortID returns the end of the member id. It tells apart the instances of an application, which
// often share their client id and host.
func (m Member) ShortID() string {
	if id := []rune(strings.TrimRight(m.ID, "=")); len(id) > 4 {
		return "…" + string(id[len(id)-4:])
	}
	return m.ID
}

// maxText is the length to which Kafka's Java client cuts its reasons.
const maxText = 255

// Clip limits the length of a client's text. The result does not share memory with a request.
func Clip(text string) string {
	if len(text) > maxText {
		return strings.ToValidUTF8(text[:maxText], "") + "…"
	}
	return strings.Clone(text)
}

// Departure is the removal of a member from a group.
type Departure struct {
	Member    Member
	GroupType string // classic, consumer, share or streams
	Cause     Cause
	Reason    string // the client's own, of any length
	// PollInterval is the member's rebalance timeout, which consumers set to their poll interval. It is
	// 0 if the member has none.
	PollInterval time.Duration
}

// Rebalance lasts from a change of a group until all members have their new assignment.
type Rebalance struct {
	Began  time.Time `json:"began"`
	Cause  Cause     `json:"cause"`
	Member Member    `json:"member,omitzero"`  // zero unless a member is the cause
	Reason string    `json:"reason,omitempty"` // the client's own (KIP-800)
	// Further counts the changes that came during the rebalance, and so became part of it.
	Further int `json:"furtherChanges,omitempty"`
	// Lost is the first member that one of these changes removed, and LostCause says why.
	Lost      Member `json:"lost,omitzero"`
	LostCause Cause  `json:"lostCause,omitempty"`
	// IsPollTimeout is set if the member has left, and its next join suggests that it did not poll in time.
	IsPollTimeout bool  `json:"pollTimeout,omitempty"`
	DurationMs    int64 `json:"durationMs"`
	// WaitedFor is the member for which the group waited longest, or waits now. It can be zero.
	WaitedFor Member `json:"waitedFor,omitzero"`
	State     State  `json:"state"`
}

// State says whether a rebalance has ended.
type State string

// The states.
const (
	Running     State = "running"
	Completed   State = "completed"
	Interrupted State = "interrupted" // the broker stopped being the coordinator
)

// Duration returns how long the rebalance took, or has taken so far.
func (r Rebalance) Duration() time.Duration { return time.Duration(r.DurationMs) * time.Millisecond }

// Details returns what else is known about the causes, to follow their explanation, or "".
func (r Rebalance) Details() (text string) {
	if r.IsPollTimeout {
		text = "; it probably exceeded its poll interval"
	}
	if r.LostCause != "" {
		text += "; removed " + r.Lost.ClientID + "@" + r.Lost.Host + " " + r.Lost.ShortID() + ": " + r.LostCause.Explain()
	}
	return text
}

// Explain returns the cause in words.
func (c Cause) Explain() string {
	switch c {
	case Joined:
		return "the member joined"
	case Rejoined:
		return "the member rejoined"
	case Left:
		return "the member left"
	case SubscriptionChanged:
		return "the member changed its subscription"
	case SessionTimeout:
		return "the member sent no heartbeat within its session timeout"
	case RebalanceTimeout:
		return "the member did not take part in a rebalance in time"
	case Evicted:
		return "a test evicted the member"
	case TopicsChanged:
		return "subscribed topics or their partitions changed"
	case PatternResolved:
		return "the topics that match a subscribed pattern were found or changed"
	case SettingsChanged:
		return "the configuration of the group or of a member changed"
	case Disconnected:
		return "the member's connections were closed"
	case Replaced:
		return "the member was fenced by a new one with its group.instance.id"
	case Requested:
		return "a test requested it"
	}
	return string(c) // from a later version
}
