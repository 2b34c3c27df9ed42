package console

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
	"weir/client/peek"
	"weir/internal/report/permits"
)

// retentionPage asks before a change of a config that makes records deletable, or allows unclean elections. It is
// the response to the config's form, which sends an empty shownField.
type retentionPage struct {
	form
	Change   string // in words
	Effects  []string
	Records  int64
	Unknown  int  // partitions that Records omits
	Unread   int  // topics likewise
	Partial  bool // the user may not see all topics
	IsShared bool // the change is of a default
	Rows     []peek.TopicLoss
	Hidden   int // further rows, or offline partitions
	Confirm  confirmation

	IsElection bool // the page has Offline instead of Records and Rows
	Offline    []client.TopicPartition
}

// planRetention validates a change, and plans it. Its optional requests leave no denials in the audit log.
func (c *cluster) planRetention(ctx context.Context, change client.ConfigChange) (*peek.RetentionPlan, error) {
	if err := c.ChangeConfig(ctx, change, true); err != nil {
		return nil, err
	}
	var topics kadm.TopicDetails
	if change.Kind == client.TopicResource {
		t, err := c.topic(ctx, change.Resource)
		if err != nil {
			return nil, err
		}
		topics = kadm.TopicDetails{t.Topic: t}
	} else {
		metadata, _, err := c.ReadCluster(permits.With(ctx, c.lacks))
		if err != nil {
			return nil, err
		}
		topics = metadata.Topics
	}
	return peek.PlanRetention(permits.With(ctx, c.lacks), c.Client, change, topics)
}

func retentionState(plan *peek.RetentionPlan) string {
	return stateOf(plan.Basis, plan.Unread, plan.Offline)
}

// internalWarning returns the warning for losing records of the topic that a change is for, or "".
func (c *cluster) internalWarning(ctx context.Context, change client.ConfigChange) string {
	if change.Kind != client.TopicResource {
		return ""
	}
	return c.lossWarning(ctx, change.Resource)
}

// checkRetention reports whether a change may be made: it loses nothing, or the user has confirmed its current plan.
// As for deletions, a script needs a confirmation only for an internal topic.
func (c *cluster) checkRetention(r *http.Request, change client.ConfigChange) (isConfirmed bool, err error) {
	isScript := !r.PostForm.Has(shownField)
	if !peek.AffectsRetention(change) || isScript && c.internalWarning(r.Context(), change) == "" {
		return true, nil
	}
	plan, err := c.planRetention(r.Context(), change)
	switch {
	case err != nil:
		return false, err
	case r.PostFormValue(shownField) != "":
		err := checkUnchanged(r, retentionState(plan), "The topics, their configs or their offline partitions changed")
		return err == nil, err
	case plan.Loses() && isScript:
		return false, invalid("Nothing was changed without a confirmation.")
	}
	return !plan.Loses(), nil
}

// showRetention returns the page with the plan of a form's change, or nil if the config's form should appear again.
func (c *cluster) showRetention(r *http.Request, f form, change client.ConfigChange) *page {
	ctx := r.Context()
	if f.Values == nil || lacksValue(r) || !peek.AffectsRetention(change) {
		return nil
	}
	plan, err := c.planRetention(ctx, change)
	if err != nil || !plan.Loses() {
		return nil
	}
	p := &retentionPage{form: f, Change: describeChange(change), Unread: plan.Unread,
		IsShared: change.Kind == client.BrokerResource, IsElection: plan.IsElection}
	shown := &page{Template: "retention", Title: "Change " + change.Name, Section: "topics", Data: p}
	if p.IsShared {
		shown.Section, p.Partial = "brokers", !c.SeesAllTopics(ctx)
	}
	p.Confirm = confirmation{Fields: url.Values{shownField: {retentionState(plan)}}, Button: "Change the config",
		Danger: true, Warning: c.internalWarning(ctx, change),
		// This page has the same address, so a link with a fragment would not load it.
		Cancel: r.URL.EscapedPath() + "?" + url.Values{editField: {change.Name}}.Encode()}
	for _, field := range []string{"name", "value", "default", "broker"} {
		p.Confirm.Fields.Set(field, f.Value(field))
	}
	if plan.IsElection {
		p.Offline, p.Hidden = firstRows(plan.Offline)
	} else {
		c.countLosses(ctx, plan, p)
	}
	return shown
}

// countLosses adds to a page why and how many records become deletable.
func (c *cluster) countLosses(ctx context.Context, plan *peek.RetentionPlan, p *retentionPage) {
	var sizes map[client.Replica]int64
	if slices.ContainsFunc(plan.Topics, func(t peek.TopicLoss) bool { return t.BySize }) {
		quiet := permits.With(ctx, c.lacks)
		if _, state, err := c.ReadCluster(quiet); err == nil { // otherwise all records count
			_, sizes = readDisks(quiet, state)
		}
	}
	plan.CountLosses(ctx, c.Client, sizes)
	p.Effects = describeLoss(plan.Default)
	for _, t := range plan.Topics {
		p.Records, p.Unknown, p.Effects = p.Records+t.Records, p.Unknown+t.Unknown, append(p.Effects, describeLoss(t.Loss)...)
	}
	slices.Sort(p.Effects)
	p.Effects, _ = firstRows(slices.Compact(p.Effects))
	slices.SortStableFunc(plan.Topics, func(a, b peek.TopicLoss) int { return cmp.Compare(b.Records, a.Records) })
	p.Rows, p.Hidden = firstRows(plan.Topics)
}

func describeChange(change client.ConfigChange) string {
	whose := " of topic " + change.Resource
	if change.Kind == client.BrokerResource {
		if whose = " of broker " + safe(change.Resource); change.Resource == "" {
			whose = " of all brokers"
		}
	}
	if change.Value == nil {
		return "Reset " + change.Name + whose + " to its default"
	}
	return "Set " + change.Name + whose + " to " + cmp.Or(safe(*change.Value), "nothing")
}

// describeLoss returns a sentence for each reason why records become deletable.
func describeLoss(l peek.Loss) (effects []string) {
	add := func(applies bool, effect string) {
		if applies {
			effects = append(effects, effect)
		}
	}
	age := period(l.Ms)
	if l.Ms < 1000 {
		age = plural(l.Ms, "millisecond")
	}
	add(l.ByAge, "Records are deleted when they are older than "+age+".")
	add(l.BySize, "The oldest records are deleted when a partition exceeds "+plural(l.Bytes, "byte")+".")
	add(l.ByCompaction, "Compaction deletes more: tombstones, and records whose key has a newer record.")
	add(l.Remote, "The records in tiered storage are deleted.")
	add(l.IsUnknown, "The default may be shorter. It cannot be read, which needs DescribeConfigs on the cluster.")
	return effects
}
