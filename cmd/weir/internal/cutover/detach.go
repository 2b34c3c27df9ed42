package cutover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/config"
	"weir/internal/sys/steady"
	"weir/internal/text/quantity"
	"weir/protocol"
)

// Detacher detaches topics from the cluster that they follow. It does so through their setting
// branch.state, so it needs the permission to change settings.
type Detacher struct {
	*client.Client
	Server  string // for messages
	Config  string // the client file, for suggested commands
	Out     io.Writer
	JSON    bool           // prints the result only, as JSON
	Pattern *regexp.Regexp // of the topics; nil for all
	DryRun  bool           // Detach and DetachNow only check and print what they would do

	detached []string  // topics
	lost     []missing // what they lack
	outErr   error     // of the first write to Out that failed
}

const (
	detachPause    = 500 * time.Millisecond
	firstProgress  = 3 * time.Second // most topics are detached by then
	progressPause  = 10 * time.Second
	restoreTimeout = 10 * time.Second
)

// Detach waits until the topics have all records of the source.
func (d *Detacher) Detach(ctx context.Context) error {
	states, err := d.states(ctx)
	if err != nil {
		return err
	}
	if len(states) == 0 {
		if err := d.noTopics(ctx); err != nil {
			return err
		}
		return fmt.Errorf("%s follows another cluster, but has none of its topics yet. To detach "+
			"anyway, use --now", d.Server)
	}
	if d.DryRun {
		if err := d.setStates(ctx, states, ""); err != nil {
			return err
		}
		d.detached = slices.Sorted(maps.Keys(states))
		return d.finish(ctx)
	}
	shown := time.Now().Add(firstProgress - progressPause)
	for len(states) > 0 {
		err := d.setStates(ctx, states, config.Detaching)
		if err == nil && time.Since(shown) > progressPause {
			shown = time.Now()
			err = d.showProgress(ctx, states)
		}
		if err == nil {
			err = steady.Sleep(ctx, detachPause)
		}
		var left map[string]string
		if err == nil {
			left, err = d.states(ctx)
		}
		if err != nil {
			return errors.Join(err, d.restore(states))
		}
		for _, name := range slices.Sorted(maps.Keys(states)) {
			if left[name] == "" {
				d.detached = append(d.detached, name)
				d.say("topic %s is now writable", name)
			}
		}
		states = left
	}
	return d.finish(ctx)
}

// DetachNow detaches the topics at once.
func (d *Detacher) DetachNow(ctx context.Context) error {
	if err := d.detachAtOnce(ctx); err != nil {
		return err
	}
	if len(d.detached) == 0 {
		if err := d.noTopics(ctx); err != nil {
			return err
		}
	}
	return d.finish(ctx)
}

func (d *Detacher) detachAtOnce(ctx context.Context) error {
	states, err := d.states(ctx)
	if err != nil || len(states) == 0 {
		return err
	}
	all, err := d.missing(ctx, states)
	if err != nil {
		return err
	}
	for _, m := range all {
		d.say("%s", m)
	}
	names := slices.Sorted(maps.Keys(states))
	for i, name := range names {
		err := d.setStates(ctx, map[string]string{name: states[name]}, "")
		if err != nil && i > 0 && !d.DryRun {
			return fmt.Errorf("%w\n%s detached before: %s", err, quantity.Of(i, "topic"), strings.Join(names[:i], ", "))
		} else if err != nil {
			return err
		}
	}
	d.detached, d.lost = names, all
	return nil
}

// noTopics returns an error for a cluster without topics that follow, unless new topics would.
func (d *Detacher) noTopics(ctx context.Context) error {
	if d.Pattern != nil {
		return fmt.Errorf("no matching topic follows another cluster at %s", d.Server)
	}
	if f, err := d.newFollower(ctx); f != nil || err != nil {
		return err
	}
	return fmt.Errorf("no topic follows another cluster at %s", d.Server)
}

// finish prints the result. If no topic is left that follows, the cluster ignores new topics of the
// source from now on.
func (d *Detacher) finish(ctx context.Context) error {
	err := d.showResult()
	if err = cmp.Or(err, d.outErr); err != nil {
		err = fmt.Errorf("cannot write the output (%s): %w", d.summary(), err)
	}
	if d.Pattern != nil {
		return err
	}
	return errors.Join(err, d.ignoreNewTopics(ctx))
}

func (d *Detacher) summary() string {
	if d.DryRun {
		return fmt.Sprintf("%s: %s would be detached", d.Server, quantity.Of(len(d.detached), "topic"))
	}
	return fmt.Sprintf("%s: %s detached", d.Server, quantity.Of(len(d.detached), "topic"))
}

func (d *Detacher) showResult() error {
	d.say("%s", d.summary())
	if !d.JSON {
		return nil
	}
	e := json.NewEncoder(d.Out)
	e.SetIndent("", "  ")
	result := map[string]any{"detached": d.detached, "missing": d.lost}
	if d.DryRun {
		result["dryRun"] = true
	}
	return e.Encode(result)
}

// alter changes configs. With DryRun, the broker only validates the change.
func (d *Detacher) alter(
	ctx context.Context, kind kmsg.ConfigResourceType, name string, set client.Properties, remove []string,
) error {
	alter, resource := d.AlterConfigs, "topic "+name
	if d.DryRun {
		alter = d.ValidateConfigs
	}
	if kind == client.BrokerResource {
		resource = "the cluster"
	}
	return namePermission(alter(ctx, kind, name, set, remove), "AlterConfigs on "+resource)
}

// namePermission adds the missing permission to a denial.
func namePermission(err error, permission string) error {
	if client.IsDenied(err) {
		return fmt.Errorf("the user lacks %s: %w", permission, err)
	}
	return err
}

// ignoreNewTopics ends the following of a cluster, whose topics were all detached.
func (d *Detacher) ignoreNewTopics(ctx context.Context) error {
	err := d.alter(ctx, client.BrokerResource, "", client.Properties{config.Follow: ""}, nil)
	if err != nil {
		return fmt.Errorf("new topics of the source will still be followed, until you remove %s from the "+
			"configuration of all brokers: %w", config.Follow, err)
	}
	return nil
}

// say prints a line, unless the output is JSON.
func (d *Detacher) say(format string, args ...any) {
	if !d.JSON {
		_, err := fmt.Fprintf(d.Out, format+"\n", args...)
		d.outErr = cmp.Or(d.outErr, err)
	}
}

// states returns the topics that follow, with their state.
func (d *Detacher) states(ctx context.Context) (map[string]string, error) {
	topics, err := d.Client.Topics(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, topic := range topics {
		if !topic.IsInternal && (d.Pattern == nil || d.Pattern.MatchString(*topic.Topic)) {
			names = append(names, *topic.Topic)
		}
	}
	states := map[string]string{}
	for described := range d.DescribeEach(ctx, client.TopicResource, names) {
		if client.Is(described.Err, protocol.UnknownTopicOrPartition) {
			continue
		}
		if described.Err != nil {
			return nil, fmt.Errorf("cannot read the configs of topic %s: %w", described.Name,
				namePermission(described.Err, "DescribeConfigs on it"))
		}
		for _, e := range described.Entries {
			if e.Name == config.FollowState && e.Value != nil && *e.Value != "" {
				states[described.Name] = *e.Value
			}
		}
	}
	return states, nil
}

// setStates sets the state of topics that have another one. "" ends the following.
func (d *Detacher) setStates(ctx context.Context, states map[string]string, to string) error {
	for _, name := range slices.Sorted(maps.Keys(states)) {
		if states[name] == to {
			continue
		}
		var set client.Properties
		var remove []string
		if to == "" {
			remove = []string{config.FollowState}
		} else {
			set = client.Properties{config.FollowState: to}
		}
		if err := d.alter(ctx, client.TopicResource, name, set, remove); err != nil {
			return fmt.Errorf("topic %s was not detached: %w", name, err)
		}
	}
	return nil
}

// restore lets topics go on following after the command was ended.
func (d *Detacher) restore(states map[string]string) error {
	ctx, cancel := context.WithTimeout(context.Background(), restoreTimeout)
	defer cancel()
	now, err := d.states(ctx)
	if err == nil {
		for name := range now {
			if states[name] == "" {
				delete(now, name)
			}
		}
		err = d.setStates(ctx, now, config.Following)
	}
	if err != nil {
		return fmt.Errorf("the topics will still be detached when all records have been copied: %w", err)
	}
	if len(now) > 0 {
		d.say("not detached: %s", quantity.Of(len(now), "topic"))
	}
	return nil
}

// showProgress prints what the topics wait for. It returns an error for a topic that may have missed a tombstone.
func (d *Detacher) showProgress(ctx context.Context, states map[string]string) error {
	all, err := d.missing(ctx, states)
	if err != nil {
		return err
	}
	records := int64(0)
	reasons := map[string]bool{}
	for _, m := range all {
		if m.code == protocol.SourceCompacted || m.code == protocol.SourceConfigsDenied {
			return fmt.Errorf("topic %s cannot get its last records: %s%s", m.Topic, m.Reason, d.adviceFor(m))
		}
		records += max(m.Records, 0)
		if m.Reason != "" && !reasons[m.Topic+m.Reason] {
			reasons[m.Topic+m.Reason] = true
			d.say("topic %s is waiting: %s%s", m.Topic, m.Reason, d.adviceFor(m))
		}
	}
	switch {
	case records > 0:
		d.say("waiting for %s: %d records are missing", quantity.Of(len(states), "topic"), records)
	case len(reasons) > 0:
		d.say("waiting for %s", quantity.Of(len(states), "topic"))
	default:
		d.say("waiting for %s: producers are still writing to the source, or transactions are open there",
			quantity.Of(len(states), "topic"))
	}
	return nil
}
